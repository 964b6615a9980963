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
		now, err = s.read(ctx, r.Name, r.Places > 0)
		return p, now, err
	}
	if epoch, ok := s.streak.lasts(); ok {
		p, now, err = s.takeUnseen(ctx, r, epoch)
	} else {
		now, err = s.read(ctx, r.Name, false)
	}
	s.streak.note(err == nil && (p != nil || len(now.line) == 0 && now.rest.revision == 0), now.epoch)
	return p, now, err
}

// takeUnseen asks for a name without a read. If the node is silent, the others can still refuse it.
func (s *Store) takeUnseen(ctx context.Context, r guard.Request, epoch int64) (*place, view, error) {
	brief, cancel := context.WithTimeout(ctx, max(silence, 4*time.Duration(s.answerTime.Load())))
	defer cancel()
	p, now, err := s.join(brief, r, inSeconds(r.TTL), epoch, free(r.Name))
	if err == nil || brief.Err() == nil {
		return p, now, err
	}
	s.streak.note(false, 0)
	now, err = s.read(ctx, r.Name, false)
	if _, taken := now.holder(); p == nil || !taken || now.has(p) {
		return p, now, err
	}
	s.forget(r.Owner)
	go func() { // Without its lease the write fails if it still arrives.
		ctx, cancel := storekit.Limit(context.WithoutCancel(ctx))
		defer cancel()
		_, _ = repeat(ctx, s, func(ctx context.Context) (bool, error) { return true, s.revoke(ctx, p.lease) })
	}()
	return nil, now, nil
}
