package lottery

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// answers is a layer that notes the longest time that a store took to answer. A server
// that has many processes is slowed down by a busy machine far more than a goroutine is,
// and nobody is to blame then for being late.
type answers struct {
	mu      sync.Mutex
	longest time.Duration
}

func (a *answers) layer(next guard.Store) guard.Store {
	saver, _ := guard.As[guard.Saver](next)
	return &answered{next, saver, a}
}

func (a *answers) note(sent time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.longest = max(a.longest, time.Since(sent))
}

func (a *answers) slowest() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.longest
}

type answered struct {
	guard.Store
	guard.Saver

	by *answers
}

func (l *answered) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	defer l.by.note(time.Now())
	return l.Store.Acquire(ctx, r)
}

func (l *answered) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	defer l.by.note(time.Now())
	return l.Store.Renew(ctx, old)
}

func (l *answered) Release(ctx context.Context, lease guard.Lease) error {
	defer l.by.note(time.Now())
	return l.Store.Release(ctx, lease)
}

func (l *answered) Save(ctx context.Context, lease guard.Lease, v guard.Saved) (guard.Version, error) {
	defer l.by.note(time.Now())
	return l.Saver.Save(ctx, lease, v)
}

func (l *answered) Load(ctx context.Context, lease guard.Lease) (guard.Saved, error) {
	defer l.by.note(time.Now())
	return l.Saver.Load(ctx, lease)
}
