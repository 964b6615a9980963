package cas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Each write carries the whole record, so everything in it is bounded.
const (
	maxName    = 512
	maxWaiters = 64
	maxHolders = 1000
	maxRetired = 16 // Any write defeats the writes that are on their way, so few are enough.
	maxSlack   = 2 * time.Second
)

// Store is a [guard.Store], [guard.Inspector] and [guard.Saver] on a Backend.
type Store struct {
	backend  Backend
	reserver Reserver // nil if the backend is none
	life     context.Context
	end      context.CancelCauseFunc
	trip     atomic.Int64 // the duration of the last read
	attempt  atomic.Int64 // the duration of the last attempt that wrote, including its read
	sweeper  sweeper
	waiters  waiters
	polls    chan struct{} // It has one element for each running poll.

	mu      sync.Mutex
	batches map[string]*batch // by name, while it has requests
	efforts map[string]effort // by owner, between a lost race and the next request
	written map[string]Row    // by name: the last write, if a release can start from it
}

// New returns a Store on b. It sends nothing yet.
func New(b Backend) *Store {
	s := &Store{backend: b, batches: map[string]*batch{}, efforts: map[string]effort{}, written: map[string]Row{}}
	s.reserver, _ = b.(Reserver)
	s.life, s.end = context.WithCancelCause(context.Background())
	s.sweeper.running = make(chan struct{}, sweepsAtOnce)
	s.polls = make(chan struct{}, pollsAtOnce)
	s.waiters.names = map[string]*watch{}
	return s
}

// Close gives a running clean-up a second to finish, and ends all requests. Close the Guard first.
func (s *Store) Close() error {
	s.awaitSweeps()
	s.end(storekit.Permanent(errors.New("the store is closed")))
	return nil
}

// Acquire implements [guard.Store]. The store is no node of a redlock, and ignores q.Keep.
func (s *Store) Acquire(ctx context.Context, q guard.Request) (guard.Lease, error) {
	if err := s.validate(q); err != nil {
		return guard.Lease{}, err
	}
	sent, asked, queued := time.Now(), q, false
	asked.Keep, asked.Queue = false, q.Queue && s.reserver != nil
	var l guard.Lease
	var first *record.Record // the counters of grants at the first read
	op := &operation{effort: s.takeEffort(q.Owner), claim: queueing, queues: asked.Queue, once: !q.Queue}
	op.step = func(r *record.Record, now time.Time) (err error) {
		if first == nil {
			first = &record.Record{Highest: r.Highest, LastID: r.LastID}
		}
		outrun := r.Highest > first.Highest || q.Places == 0 && r.LastID > first.LastID
		l, err = r.Acquire(asked, sent, now, record.Limits{Waiters: maxWaiters, Holders: maxHolders, Slack: s.slack()})
		queued, op.claim = r.Position(q.Owner) >= 0, queueing
		if err == nil {
			op.claim = entering
		}
		if outrun || errors.Is(err, guard.ErrHeld) {
			op.taken.Store(true)
		}
		return err
	}
	reports := s.waiters.reports.Load()
	err := s.do(ctx, q.Name, op)
	held, isHeld := errors.AsType[*guard.HeldError](err)
	switch {
	case err == nil:
		s.unfollow(q)
		l.Request = q
		return l, nil
	case !op.read.Load(): // A write that failed proves nothing, since the client library may have sent it twice.
		s.unfollow(q)
		return guard.Lease{}, storekit.NeverSent(err)
	case errors.Is(err, ErrFull): // A creation grants nothing, and a release would need room itself.
		s.unfollow(q)
		return guard.Lease{}, storekit.NeverSent(err)
	case !isHeld || op.withdrawn.Load(): // The cause of ctx may be another request's refusal.
		s.unfollow(q)
		return guard.Lease{}, op.contention(err)
	case held.Wake != nil: // See refuseWaiter.
		if op.lost {
			s.keepEffort(q.Owner, op.effort)
		}
	case q.Queue && held.Value == "" && (queued || s.reserver == nil):
		held.Wake = s.follow(q, held.State, reports)
	default:
		s.unfollow(q)
	}
	return guard.Lease{}, held
}

func (s *Store) validate(q guard.Request) error {
	switch {
	case q.Grace:
		return fmt.Errorf("%w: this store cannot be a node of a redlock", guard.ErrUnsupported)
	case q.Places > 0 && s.reserver == nil:
		return fmt.Errorf("%w: this store has only exclusive locks, so Shared and AtMost do not work", guard.ErrUnsupported)
	}
	return storekit.Validate(q)
}

func validateName(name string) error {
	if name == "" || len(name) > maxName || !utf8.ValidString(name) {
		return fmt.Errorf("%w: a name is 1 to %d bytes of UTF-8", guard.ErrInvalid, maxName)
	}
	return nil
}

// slack is how long a waiter of this process needs to notice its turn and to claim it.
func (s *Store) slack() time.Duration {
	return min(s.waiters.minPause()+8*time.Duration(s.trip.Load()), maxSlack).Round(10 * time.Millisecond)
}

// Renew implements [guard.Store].
func (s *Store) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	var l guard.Lease
	sent := time.Now()
	err := s.do(ctx, old.Name, &operation{claim: renewing, renews: &old, step: func(r *record.Record, now time.Time) (err error) {
		l, err = r.Renew(old, sent, now)
		return err
	}})
	if err != nil {
		return guard.Lease{}, err
	}
	return l, nil
}

// Release implements [guard.Store].
func (s *Store) Release(ctx context.Context, l guard.Lease) error {
	s.unfollow(l.Request)
	s.takeEffort(l.Owner)
	op := &operation{claim: queueing, step: func(r *record.Record, now time.Time) error {
		// Without reservations nobody else may write a taken name. Its grant has defeated late writes.
		switch _, lost := r.Owned(l, now); {
		case lost == nil || s.reserver != nil || len(r.Occupants()) == 0:
			return r.Release(l, now)
		case l.Token != 0:
			return lost
		}
		return nil
	}}
	if l.Token != 0 {
		op.claim, op.timeless = holding, l.Rest == 0 && time.Now().Before(l.Until)
	}
	if l.Token == 0 || l.Rest == 0 {
		op.departs = l.Owner
	}
	err := s.do(ctx, l.Name, op)
	if s.life.Err() != nil { // A closed store stays closed.
		return err
	}
	return storekit.ForRelease(err)
}

// Break implements [guard.Inspector].
func (s *Store) Break(ctx context.Context, name string, token fence.Token) error {
	return s.do(ctx, name, &operation{claim: holding, step: func(r *record.Record, now time.Time) error { return r.Break(token, now) }})
}

// Save implements [guard.Saver].
func (s *Store) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	var version guard.Version
	err := s.do(ctx, l.Name, &operation{claim: holding, step: func(r *record.Record, now time.Time) (err error) {
		version, err = r.Save(l, v, now)
		return err
	}})
	if err != nil {
		return guard.Version{}, err
	}
	return version, nil
}
