package etcdstore

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// An acquisition reads first, since a refusal then costs no write to disk, and a read can be
// repeated on another node. While names keep turning out free, that read is left out.
const (
	minStreak = 8
	streakGap = 5 * time.Second // It covers the pauses of a quiet service. After a longer one the connection may be gone.
)

// streak counts the exclusive acquisitions in a row that have found their name free.
type streak struct {
	mu    sync.Mutex
	n     int
	last  time.Time
	epoch int64 // If it is outdated, settleToken corrects the grant.
}

func (k *streak) lasts() (epoch int64, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.epoch, k.n == minStreak && time.Since(k.last) < streakGap
}

func (k *streak) note(free bool, epoch int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.n, k.last, k.epoch = min(k.n+1, minStreak), time.Now(), epoch; !free {
		k.n = 0
	}
}

// lookOrTake returns the name's state and the owner's place, which is p unless it has taken a free name.
func (s *Store) lookOrTake(ctx context.Context, r guard.Request, p *place) (_ *place, now view, err error) {
	if p != nil || r.Places > 0 {
		now, err = s.look(ctx, r)
		return p, now, err
	}
	if epoch, ok := s.streak.lasts(); ok {
		p, now, err = s.takeUnseen(ctx, r, epoch)
	} else {
		now, err = s.look(ctx, r)
	}
	s.streak.note(err == nil && (p != nil || len(now.line) == 0 && now.rest.revision == 0), now.epoch)
	return p, now, err
}

// look is the read with which an acquisition begins. No streak can begin on a server that it refuses.
func (s *Store) look(ctx context.Context, r guard.Request) (view, error) {
	now, err := s.read(ctx, r.Name, r.Places > 0)
	if err != nil {
		return view{}, err
	}
	return now, s.refuseOldServer(ctx)
}

// takeUnseen asks for a name without a read. If the node is silent, the others can still refuse or grant it.
func (s *Store) takeUnseen(ctx context.Context, r guard.Request, epoch int64) (p *place, now view, err error) {
	var l *lease
	seen, err := s.unlessOvertaken(ctx, r, func(ctx context.Context) (err error) {
		l, err = s.lease(ctx, inSeconds(r.TTL))
		return err
	})
	if err == nil && seen == nil {
		seen, err = s.unlessOvertaken(ctx, r, func(ctx context.Context) (err error) {
			p, now, err = s.joinWith(ctx, r, l, epoch, free(r.Name))
			return err
		})
	}
	if seen == nil {
		return p, now, err
	}
	if p == nil || seen.has(p) {
		return p, *seen, nil
	}
	if err := s.withdraw(ctx, r.Owner, p, *seen); err != nil {
		return p, view{}, err
	}
	return nil, *seen, nil
}

// withdraw ends the lease of p, so that its write fails if it still arrives. It waits for that if the name is free,
// since the late write could take the name and refuse the owner's next one.
func (s *Store) withdraw(ctx context.Context, owner string, p *place, now view) error {
	if _, taken := now.holder(); taken {
		go func() {
			ctx, cancel := storekit.Limit(context.WithoutCancel(ctx))
			defer cancel()
			_, _ = repeat(ctx, s, func(ctx context.Context) (bool, error) { return true, s.revoke(ctx, p.lease) })
		}()
	} else if err := s.revoke(ctx, p.lease); err != nil {
		return err
	}
	s.forget(owner)
	return nil
}

// unlessOvertaken returns the error of write. If write is overdue and [Store.overtake] ends first, it cancels write
// and returns the result of that instead.
func (s *Store) unlessOvertaken(ctx context.Context, r guard.Request, write func(context.Context) error) (*view, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		seen    *view
		seenErr error
		ended   = make(chan struct{})
	)
	overdue := time.AfterFunc(max(silence, 4*time.Duration(s.answerTime.Load())), func() {
		s.streak.note(false, 0)
		seen, seenErr = s.overtake(ctx, r)
		close(ended)
		cancel()
	})
	err := write(ctx)
	wasCanceled := err != nil && ctx.Err() != nil
	if overdue.Stop() || !wasCanceled {
		return nil, err
	}
	<-ended
	return seen, seenErr
}

// overtake returns the state of the name once an earlier write is no longer worth waiting for. That is at once if
// the name is taken. Otherwise the write may only be slow, and undoing it would take several more that are as slow.
// But if etcd commits a later write first, the earlier one is lost, at a silent node or with a leader. That later
// write creates the lease for the next attempt.
func (s *Store) overtake(ctx context.Context, r guard.Request) (*view, error) {
	now, err := s.read(ctx, r.Name, false)
	if err != nil {
		return nil, err
	}
	if _, taken := now.holder(); taken {
		return &now, nil
	}
	l, err := s.newLease(ctx, inSeconds(r.TTL))
	if err != nil {
		return nil, err
	}
	s.spare(l)
	if now, err = s.read(ctx, r.Name, false); err != nil { // Both writes may have been in one commit.
		return nil, err
	}
	return &now, nil
}
