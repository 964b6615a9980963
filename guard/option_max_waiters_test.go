package guard_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// Fifty calls arrive before the store's first answer, and their work takes a second.
func TestMaxWaitersRefusesOnlyCallsThatWaitForAHolder(t *testing.T) {
	second := func(context.Context) error { time.Sleep(time.Second); return nil }
	do := func(ctx context.Context, n guard.Name) error { return guard.Do(ctx, n, second) }
	remember := func(ctx context.Context, n guard.Name) error {
		_, err := guard.Remember(ctx, n, time.Hour, func(ctx context.Context) (int, error) { return 1, second(ctx) })
		return err
	}
	for _, tc := range []struct {
		name   string
		option guard.Option
		before func(*testing.T, *faults, guard.Name)
		call   func(context.Context, guard.Name) error
		served int
	}{
		{name: "readers", option: guard.Shared(), call: do, served: 50},
		{name: "five permits", option: guard.AtMost(5), call: do, served: 15},
		{name: "a free lock", call: do, served: 11},
		{name: "a lock held elsewhere", call: do, served: 10, before: func(t *testing.T, f *faults, _ guard.Name) { rival(t, f, "a", time.Minute) }},
		{name: "a result to compute", call: remember, served: 11},
		{name: "a cached result", call: remember, served: 50, before: func(t *testing.T, _ *faults, n guard.Name) { require.NoError(t, remember(t.Context(), n)) }},
	} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				time.Sleep(2 * time.Millisecond)
				return store.Store.Acquire(ctx, r)
			}
			g := newGuard(t, store, guard.MaxWaiters(10))
			if tc.option != nil {
				g = g.With(tc.option)
			}
			if tc.before != nil {
				tc.before(t, store, g.Name("a"))
			}
			var served atomic.Int32
			var calls sync.WaitGroup
			for range 50 {
				calls.Go(func() {
					start := time.Now()
					if err := tc.call(t.Context(), g.Name("a")); err == nil {
						served.Add(1)
					} else {
						assert.ErrorIs(t, err, guard.ErrHeld, tc.name)
						assert.Less(t, time.Since(start), 20*time.Millisecond, tc.name)
					}
				})
			}
			calls.Wait()
			assert.EqualValues(t, tc.served, served.Load(), tc.name)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestMaxWaitersRefusesAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.MaxWaiters(2))
		rival(t, store, "a", time.Minute)
		done := make(chan error)
		for range 2 {
			go func() { done <- guard.Do(t.Context(), g.Name("a"), nothing) }()
			synctest.Wait()
		}
		start := time.Now()
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrHeld)
		assert.Zero(t, time.Since(start))
		require.NoError(t, <-done)
		require.NoError(t, <-done)
		require.NoError(t, g.Close(t.Context()))
	})
}

// Who asks does not wait yet.
func TestMaxWaitersRefusesNoFreeName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(time.Millisecond) // the network
			return f.Store.Acquire(ctx, r)
		}
		g := newGuard(t, f, guard.Shared(), guard.MaxWaiters(1))
		errs := make(chan error, 2)
		for range 2 {
			go func() { errs <- guard.Do(t.Context(), g.Name("a"), nothing) }()
		}
		one, two := <-errs, <-errs
		require.NoError(t, g.Close(t.Context()))
		require.NoError(t, one)
		require.NoError(t, two)
	})
}

func TestMaxWaitersHidesNoOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.mode.Store(frozen)
		g := newGuard(t, f, guard.MaxWaiters(1), guard.Wait(5*time.Second))
		go func() { _ = guard.Do(t.Context(), g.Name("a"), nothing) }()
		time.Sleep(time.Second)
		err := guard.Do(t.Context(), g.Name("a"), nothing)
		assert.NotErrorIs(t, err, guard.ErrHeld)
		_ = g.Close(t.Context())
	})
}
