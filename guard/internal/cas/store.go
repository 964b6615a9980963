package cas

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// Each write carries the whole record, so everything in it is bounded.
const (
	maxName    = 512
	maxWaiters = 64
	maxHolders = 1000
	maxRetired = 16 // Versions and receipts defeat the requests that are on their way, so few are enough.
	maxSlack   = 5 * time.Second
	maxAttempt = 3 * time.Second
	maxWritten = 1024
)

// Store is a [guard.Store], [guard.Inspector] and [guard.Saver] on a Backend.
type Store struct {
	backend Backend
	margin  time.Duration // see NewSkewed
	poster  Poster        // nil if the backend is none
	id      string        // of this process in inboxes
	seq     atomic.Int64  // the number of the last attempt
	life    context.Context
	working context.Context // life, for workers; see Unattended
	end     context.CancelCauseFunc
	trip    atomic.Int64 // the duration of the last read
	attempt atomic.Int64 // the duration of the last attempt that wrote, including its read
	sweeper sweeper
	waiters waiters
	polls   chan struct{} // It has one element for each running poll.

	readRepeated atomic.Bool // No read has succeeded since a preview repeated one; see startPreview.
	canUpdate    atomic.Bool // The latest write to an existing row had no error; see createsEmpty.

	pauses        storekit.Expiring[writePause] // by name
	unsettled     storekit.Expiring[int64]      // by name; see noteUnsettled
	leaving       sync.Map                      // It has the owners whose abandonment or release is under way.
	refreshMargin time.Duration

	mu      sync.Mutex
	batches map[string]*batch // by name, while it has requests
	written map[string]Row    // by name: the last write, if a release can start from it
}

// New returns a Store on b. It sends nothing yet.
func New(b Backend) *Store { return NewSkewed(b, 0) }

// NewSkewed is New for a server whose clocks differ by up to margin. Each lease in the rows of b lasts that much longer.
func NewSkewed(b Backend, margin time.Duration) *Store {
	s := &Store{backend: b, margin: margin, id: rand.Text()[:13], batches: map[string]*batch{}, written: map[string]Row{}, polls: make(chan struct{}, pollsAtOnce)}
	s.poster, _ = b.(Poster)
	s.refreshMargin = drawRefreshMargin()
	s.life, s.end = context.WithCancelCause(untraced.Background)
	s.working = context.WithValue(s.life, workerKey{}, true)
	s.sweeper.running = make(chan struct{}, sweepsAtOnce)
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
	switch err := storekit.Validate(q); {
	case q.Grace:
		return guard.Lease{}, fmt.Errorf("%w: this store cannot be a node of a redlock", guard.ErrUnsupported)
	case q.Places > 0 && s.poster == nil:
		return guard.Lease{}, fmt.Errorf("%w: this store has only exclusive locks, so Shared and AtMost do not work", guard.ErrUnsupported)
	case err != nil:
		return guard.Lease{}, err
	}
	sent, reports := time.Now(), s.waiters.reports.Load()
	op := &operation{
		Verb: verbAcquire, Owner: q.Owner, Label: q.Label, Trace: q.Trace, Permits: q.Places,
		Queue: q.Queue && s.poster != nil, TTL: q.TTL + s.margin, Token: q.Floor,
	}
	res := s.do(ctx, q.Name, op)
	if res.held != nil {
		defer s.hideMargin(&res.held.State)
	}
	if held := res.held; held != nil && q.Queue && held.Value == "" && (res.position >= 0 || s.poster == nil) {
		held.Wake, held.Holders = s.follow(q, op, res, reports)
		return guard.Lease{}, held
	}
	switch s.unfollow(q); {
	case res.err == nil:
		s.pauses.Delete(q.Name)
		res.lease.Request, res.lease.Since, res.lease.Until = q, sent, guard.Until(sent, q.TTL)
		return res.lease, nil
	case res.mayBeGranted:
		return guard.Lease{}, storekit.MaybeGranted(res.err)
	case !op.read.Load(), // A write that failed proves nothing, since the client library may have sent it twice.
		errors.Is(res.err, ErrFull): // A creation grants nothing, and a release would need room itself.
		return guard.Lease{}, storekit.NeverSent(res.err)
	}
	return guard.Lease{}, res.err
}

// hideMargin leaves in RetryIn what is left of the lease itself, and zero during the margin. Callers
// recognize a renewal by a later end, so the end that they see must not move.
func (s *Store) hideMargin(state *guard.State) {
	if !state.Rests {
		state.RetryIn, state.Skew = max(state.RetryIn-s.margin, 0), s.margin
	}
}

// slack is how long a waiter of this process needs to notice its turn and to claim it. On a distant server the
// round trips decide. On a busy row reads stay quick while writes queue, and a claim that loses its race needs a
// second write. If the turn were shorter than that, every claim would be late, and every waiter would join again.
func (s *Store) slack() time.Duration {
	byDistance := 8 * time.Duration(s.trip.Load())
	byWrites := 2 * time.Duration(s.attempt.Load())
	return min(s.waiters.minPause()+max(byDistance, byWrites), maxSlack).Round(10 * time.Millisecond)
}

// Renew implements [guard.Store].
func (s *Store) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	sent := time.Now()
	res := s.do(ctx, l.Name, &operation{until: l.Until, Verb: verbRenew, Owner: l.Owner, TTL: l.TTL + s.margin, Token: l.Token})
	if res.err != nil {
		return guard.Lease{}, res.err
	}
	l.Token, l.Waiters, l.Since, l.Until = res.lease.Token, res.lease.Waiters, sent, guard.Until(sent, l.TTL)
	return l, nil
}

// Release implements [guard.Store].
func (s *Store) Release(ctx context.Context, l guard.Lease) error {
	s.unfollow(l.Request)
	s.leaving.Store(l.Owner, nil)
	defer s.leaving.Delete(l.Owner)
	err := s.do(ctx, l.Name, &operation{until: l.Until, Verb: verbRelease, Owner: l.Owner, Token: l.Token, TTL: l.Rest, Value: record.Blob(l.Value)}).err
	if s.life.Err() != nil { // A closed store stays closed.
		return err
	}
	return storekit.ForRelease(err)
}

// Break implements [guard.Inspector].
func (s *Store) Break(ctx context.Context, name string, token fence.Token) error {
	return s.do(ctx, name, &operation{Verb: verbBreak, Token: token}).err
}

// Save implements [guard.Saver].
func (s *Store) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	c := call{Verb: verbSave, Owner: l.Owner, Token: l.Token, Grace: l.Grace, TTL: v.Keep, Value: record.Blob(v.Value), Version: v.Version}
	res := s.do(ctx, l.Name, &operation{until: l.Until, call: c})
	return res.version, res.err
}
