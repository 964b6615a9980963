package guard_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

// These helpers make stores that are slow, fail, or lack a feature.

func memoryStore(t *testing.T, asRedlock bool) guard.Store {
	t.Helper()
	if !asRedlock {
		return memstore.New()
	}
	store, err := redlock.New([]guard.Store{memstore.New(), memstore.New(), memstore.New()})
	require.NoError(t, err)
	return store
}

// replicas are guards of a fleet on one store.
func replicas(t *testing.T, n int, store guard.Store) (gs []*guard.Guard) {
	t.Helper()
	for range n {
		gs = append(gs, newGuard(t, store))
	}
	return gs
}

func redlockOf(t *testing.T, nodes ...*faults) *guard.Guard {
	t.Helper()
	var stores []guard.Store
	for _, n := range nodes {
		stores = append(stores, n)
	}
	s, err := redlock.New(stores)
	require.NoError(t, err)
	return newGuard(t, s)
}

// distant is a store a round trip of 10 ms away.
func distant() *faults {
	f := newFaults()
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		time.Sleep(5 * time.Millisecond)
		defer time.Sleep(5 * time.Millisecond)
		return f.Store.Acquire(ctx, r)
	}
	f.release = func(ctx context.Context, l guard.Lease) error {
		time.Sleep(5 * time.Millisecond)
		defer time.Sleep(5 * time.Millisecond)
		return f.Store.Release(ctx, l)
	}
	return f
}

// delayed returns a store that calls wait before each acquisition and renewal.
func delayed(wait func()) *faults {
	f := newFaults()
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		sent := time.Now()
		wait()
		l, err := f.Store.Acquire(ctx, r)
		l.Until = guard.Until(sent, r.TTL)
		return l, err
	}
	f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
		sent := time.Now()
		wait()
		l, err := f.Store.Renew(ctx, l)
		l.Until = guard.Until(sent, l.TTL)
		return l, err
	}
	return f
}

// acrossLink returns a healthy store whose acquisitions and releases each take the time that trip returns.
func acrossLink(store guard.Store, trip func() time.Duration) *faults {
	return behind(store, func(ctx context.Context) error {
		select {
		case <-time.After(trip()):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// behind returns a store whose acquisitions and releases arrive once travel has returned, unless that fails.
func behind(store guard.Store, travel func(context.Context) error) *faults {
	return &faults{
		Store: store,
		acquire: func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if err := travel(ctx); err != nil {
				return guard.Lease{}, err
			}
			return store.Acquire(ctx, r)
		},
		release: func(ctx context.Context, l guard.Lease) error {
			if err := travel(ctx); err != nil {
				return err
			}
			return store.Release(ctx, l)
		},
	}
}

func always(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// silentAfter is a store that answers n requests and no more.
func silentAfter(n int32) *faults {
	store := newFaults()
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if store.acquires.Load() > n {
			return guard.Lease{}, hang(ctx)
		}
		return store.Store.Acquire(ctx, r)
	}
	return store
}

// awayFor20s freezes a node for 20 s.
func awayFor20s(n *faults) {
	n.mode.Store(frozen)
	time.AfterFunc(20*time.Second, func() { n.mode.Store(passes) })
}

// poll is a store that cannot wake.
func poll(store *faults) {
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		r.Queue = false
		return store.Store.Acquire(ctx, r)
	}
}

// refusedError is what a store says of a request that never left it.
type refusedError struct{ error }

func (refusedError) Refused() bool   { return true }
func (e refusedError) Unwrap() error { return e.error }

// redlockQueue refuses every request as a Redlock with a queue does, and never notifies.
type redlockQueue struct {
	guard.Store
	wake    <-chan struct{}
	lastTTL atomic.Int64
	asked   atomic.Int32
}

func (s *redlockQueue) Acquire(_ context.Context, r guard.Request) (guard.Lease, error) {
	s.asked.Add(1)
	s.lastTTL.Store(int64(r.TTL))
	return guard.Lease{}, &guard.HeldError{Name: r.Name, Wake: s.wake}
}

// noRecords hides the saved values of a store, so a Guard on it writes what older releases do.
type noRecords struct{ guard.Store }

// pickyRecords lets a test fail the requests for saved values, while leases keep working. So does a
// Redis that is out of memory. fail gets the number of the request, from 1.
type pickyRecords struct {
	*memstore.Store
	fail func(request int32, saves bool) error
	sent atomic.Int32
}

func (p *pickyRecords) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if err := p.fail(p.sent.Add(1), false); err != nil {
		return guard.Saved{}, err
	}
	return p.Store.Load(ctx, l)
}

func (p *pickyRecords) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if err := p.fail(p.sent.Add(1), true); err != nil {
		return guard.Version{}, err
	}
	return p.Store.Save(ctx, l, v)
}

func unlock(t *testing.T, store guard.Inspector, name string) {
	t.Helper()
	holders, _, err := store.Inspect(t.Context(), name)
	require.NoError(t, err)
	require.Len(t, holders, 1)
	require.NoError(t, store.Break(t.Context(), name, holders[0].Token))
}
