package guard_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// briefHold ends long before the first renewal, so only the release can show a waiter.
const briefHold = 2 * time.Second

// blockedBy returns Outcome.Blocked of the call that hold makes, while another process calls with the option other.
func blockedBy(t *testing.T, store guard.Store, hold func(*guard.Guard) error, other guard.Option) int {
	t.Helper()
	seen := &recorder{}
	holder, elsewhere := newGuard(t, store, guard.Observe(seen)), newGuard(t, store)
	var calls sync.WaitGroup
	calls.Go(func() { assert.NoError(t, hold(holder)) })
	synctest.Wait()
	calls.Go(func() { _ = guard.Do(t.Context(), elsewhere.With(other).Name("a"), nothing) })
	calls.Wait()
	require.NoError(t, holder.Close(t.Context()))
	return seen.last(t).Blocked
}

func holdBriefly(ctx context.Context, opts ...guard.Option) func(*guard.Guard) error {
	return func(g *guard.Guard) error { return guard.Do(ctx, g.With(opts...).Name("a"), lasting(briefHold)) }
}

func TestTheReleaseShowsWhetherAnotherProcessHasWaited(t *testing.T) {
	for name, row := range map[string]struct {
		other guard.Option
		want  int
	}{
		"a waiter":              {guard.Fair(), 1},
		"a waiter that gave up": {guard.Wait(time.Second), 1},
		"a reader":              {guard.Shared(), 1},
		"a call without a wait": {guard.NoWait(), 0},
	} {
		bubble(t, func(t *testing.T) {
			assert.Equal(t, row.want, blockedBy(t, memstore.New(), holdBriefly(t.Context()), row.other), name)
		})
	}
}

func TestEachVerbLearnsOfAWaiterFromItsRelease(t *testing.T) {
	for name, verb := range map[string]func(context.Context, *guard.Guard) error{
		"Do with MinHold": func(ctx context.Context, g *guard.Guard) error {
			return holdBriefly(ctx, guard.MinHold(5*time.Second))(g)
		},
		"Do with Keep": func(ctx context.Context, g *guard.Guard) error { return holdBriefly(ctx, guard.Keep(time.Second))(g) },
		"Do without awaiting the release": func(ctx context.Context, g *guard.Guard) error {
			return holdBriefly(ctx, guard.ReleaseWithin(0))(g)
		},
		"All": func(ctx context.Context, g *guard.Guard) error {
			return guard.All(ctx, []guard.Name{g.Name("a")}, lasting(briefHold))
		},
		"Acquire": func(ctx context.Context, g *guard.Guard) error {
			lock, err := guard.Acquire(ctx, g.Name("a"))
			if err != nil {
				return err
			}
			time.Sleep(briefHold)
			return lock.Release()
		},
		"Remember": func(ctx context.Context, g *guard.Guard) error {
			_, err := guard.Remember(ctx, g.Name("a"), time.Minute, func(ctx context.Context) (int, error) { return 1, lasting(briefHold)(ctx) })
			return err
		},
		"OncePer": func(ctx context.Context, g *guard.Guard) error {
			_, err := guard.OncePer(ctx, g.Name("a"), time.Minute, lasting(briefHold))
			return err
		},
	} {
		bubble(t, func(t *testing.T) {
			hold := func(g *guard.Guard) error { return verb(t.Context(), g) }
			assert.Equal(t, 1, blockedBy(t, memstore.New(), hold, guard.Wait(time.Second)), name)
		})
	}
}

func TestARepeatedReleaseShowsAWaiter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			if store.releases.Load() == 1 {
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		assert.Equal(t, 1, blockedBy(t, store, holdBriefly(t.Context()), guard.Fair()))
	})
}

func TestAWaiterCountsOnlyForTheHolderThatItWaitedFor(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		require.Equal(t, 1, blockedBy(t, store, holdBriefly(t.Context()), guard.Wait(time.Second)))
		assert.Zero(t, (<-observedCall(t, newGuard(t, store), "later", briefHold)).Blocked)
	})
}
