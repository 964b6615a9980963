package failover

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// holding is a hold that has not ended yet.
type holding struct {
	hold
	name string
	lock *guard.Lock
}

func acquire(ctx context.Context, n guard.Name, limit int) (*holding, error) {
	asked := time.Now()
	lock, err := guard.Acquire(ctx, n)
	if err != nil {
		return nil, err
	}
	return &holding{hold{limit: limit, token: lock.Token(), asked: asked, from: time.Now()}, n.String(), lock}, nil
}

// valid extends the hold to the present if the lock still claims to be held. It reads the clock
// first, so a pause of this process cannot make the hold look longer than it was.
func (h *holding) valid() bool {
	now := time.Now()
	if h.lock.Context().Err() != nil || !now.Before(h.lock.Until()) {
		return false
	}
	h.to = now
	return true
}

func (w *workload) release(h *holding) {
	w.history.held(h.name, h.hold)
	_ = h.lock.Release() // A failover may end a lease.
}

// contend takes a lock again and again, and holds it for d or until it is lost.
func (w *workload) contend(ctx context.Context, n guard.Name, limit int, d time.Duration, counts ...string) {
	for sleep(ctx, step/2) {
		h, err := acquire(ctx, n, limit)
		if err != nil {
			for _, activity := range counts {
				w.failures.Store(activity, err)
			}
			continue
		}
		for h.valid() {
			for _, activity := range counts {
				w.progress.Store(activity, h.lock.Until().Add(-ttl)) // The last grant or renewal was sent after this.
			}
			if time.Since(h.from) >= d || !sleep(ctx, step/5) {
				break
			}
		}
		w.release(h)
	}
}

// lease takes a lock that needs no renewal during the trial, so its holder cannot notice a loss.
func (w *workload) lease(ctx context.Context, n guard.Name) (bool, error) {
	h, err := acquire(context.WithoutCancel(ctx), n.With(guard.TTL(time.Hour), guard.NoWait()), 1)
	if err != nil {
		return false, err
	}
	h.valid()
	w.leases.Store(h, nil)
	return true, nil
}
