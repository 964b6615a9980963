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

// readOrTake returns a snapshot of the name and the owner's key, which is own unless the owner has taken a free name.
func (s *Store) readOrTake(ctx context.Context, r guard.Request, own *ownerKey) (_ *ownerKey, snap snapshot, err error) {
	if own != nil || r.Places > 0 {
		snap, err = s.readForAcquire(ctx, r)
		return own, snap, err
	}
	if epoch, ok := s.streak.lasts(); ok {
		own, snap, err = s.takeWithoutRead(ctx, r, epoch)
	} else {
		snap, err = s.readForAcquire(ctx, r)
	}
	s.streak.note(err == nil && (own != nil || len(snap.queue) == 0 && snap.hold.modRevision == 0), snap.epoch)
	return own, snap, err
}

// readForAcquire is the read with which an acquisition begins. No streak can begin on a server that it refuses.
func (s *Store) readForAcquire(ctx context.Context, r guard.Request) (snapshot, error) {
	snap, err := s.read(ctx, r.Name, r.Places > 0)
	if err != nil {
		return snapshot{}, err
	}
	return snap, s.refuseOldServer(ctx)
}

// takeWithoutRead creates the owner's key if the name is free. If the node is silent, the others can still refuse or grant it.
func (s *Store) takeWithoutRead(ctx context.Context, r guard.Request, epoch int64) (own *ownerKey, snap snapshot, err error) {
	var el *etcdLease
	seen, err := s.unlessOvertaken(ctx, r, func(ctx context.Context) (err error) {
		el, err = s.takeLease(ctx, inSeconds(r.TTL))
		return err
	})
	if err == nil && seen == nil {
		seen, err = s.unlessOvertaken(ctx, r, func(ctx context.Context) (err error) {
			own, snap, err = s.createKeyWith(ctx, r, el, epoch, isFree(r.Name))
			return err
		})
	}
	if seen == nil {
		return own, snap, err
	}
	if own == nil || seen.has(own) {
		return own, *seen, nil
	}
	if err := s.cancelUnansweredPut(ctx, r.Owner, own, *seen); err != nil {
		return own, snapshot{}, err
	}
	return nil, *seen, nil
}

// cancelUnansweredPut revokes the etcd lease of own, so that its write fails if it still arrives. It waits for that if the name
// is free, since the late write could take the name and refuse the owner's next one.
func (s *Store) cancelUnansweredPut(ctx context.Context, owner string, own *ownerKey, snap snapshot) error {
	if _, taken := snap.holder(); taken {
		go func() {
			ctx, cancel := storekit.Limit(context.WithoutCancel(ctx))
			defer cancel()
			_, _ = repeat(ctx, s, func(ctx context.Context) (bool, error) { return true, s.revokeLease(ctx, own.etcdLease) })
		}()
	} else if err := s.revokeLease(ctx, own.etcdLease); err != nil {
		return err
	}
	s.forgetOwner(owner)
	return nil
}

// unlessOvertaken returns the error of write. If write is overdue and [Store.overtake] ends first, it cancels write
// and returns the result of that instead.
func (s *Store) unlessOvertaken(ctx context.Context, r guard.Request, write func(context.Context) error) (*snapshot, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		seen    *snapshot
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
// write creates the etcd lease for the next attempt.
func (s *Store) overtake(ctx context.Context, r guard.Request) (*snapshot, error) {
	snap, err := s.read(ctx, r.Name, false)
	if err != nil {
		return nil, err
	}
	if _, taken := snap.holder(); taken {
		return &snap, nil
	}
	el, err := s.newLease(ctx, inSeconds(r.TTL))
	if err != nil {
		return nil, err
	}
	s.keepForReuse(el)
	if snap, err = s.read(ctx, r.Name, false); err != nil { // Both writes may have been in one commit.
		return nil, err
	}
	return &snap, nil
}
