package guard_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// What ends its goroutine in an observer or a layer once left its lease behind, renewed
// for ever, or a line that nobody asked for.
func TestAGoroutineThatExitsLeavesNothingBehind(t *testing.T) {
	for _, kind := range []guard.Kind{guard.Waiting, guard.Granted, guard.HandedOn} {
		t.Run("observer "+kind.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				g := newGuard(t, store, guard.TTL(time.Second), guard.Observe(&exits{kind: kind}))
				var all sync.WaitGroup
				for range 5 {
					all.Go(func() {
						_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error { time.Sleep(time.Millisecond); return nil })
					})
				}
				all.Wait()
				require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
				require.NoError(t, g.Close(t.Context()))
				assert.True(t, free(t, store, "a"))
			})
		})
	}
	for _, verb := range []string{"acquire", "release"} {
		t.Run("layer "+verb, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				var once sync.Once
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					l, err := store.Store.Acquire(ctx, r)
					if verb == "acquire" {
						once.Do(runtime.Goexit)
					}
					return l, err
				}
				store.release = func(ctx context.Context, l guard.Lease) error {
					if verb == "release" {
						once.Do(runtime.Goexit)
					}
					return store.Store.Release(ctx, l)
				}
				g := newGuard(t, store)
				alone(func() { _ = guard.Do(t.Context(), g.Name("a"), nothing) })
				require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
				require.NoError(t, g.Close(t.Context()))
				assert.True(t, free(t, store, "a"))
			})
		})
	}
}

// The store granted the lease to the line itself, whose goroutine ended before it heard of that.
func TestALayerThatExitsAfterAGrantLeavesNothingBehind(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			if store.acquires.Load() == 2 {
				runtime.Goexit()
			}
			return l, err
		}
		g := newGuard(t, store)
		go func() {
			_ = guard.Do(t.Context(), g.Name("x"), func(context.Context) error { time.Sleep(time.Second); return nil })
		}()
		time.Sleep(time.Millisecond)
		err := guard.Do(t.Context(), g.With(guard.Fair()).Name("x"), nothing) // waits, and needs a lease of its own
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "x"))
	})
}

func TestGoexitInTheBackgroundLeavesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.release = func(ctx context.Context, l guard.Lease) error {
			if f.releases.Load() == 1 {
				runtime.Goexit()
			}
			return f.Store.Release(ctx, l)
		}
		g := newGuard(t, f, guard.TTL(time.Hour), guard.MaxHold(time.Second))
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), untilDone), guard.ErrLost)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, f.Store, "a"), "it is taken for an hour")
	})
}

func TestRenewalsOutliveGoexit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			if n := f.renews.Load(); n%10 == 0 && n <= 30 {
				runtime.Goexit()
			}
			return f.Store.Renew(ctx, l)
		}
		g := newGuard(t, f, guard.TTL(6*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		time.Sleep(time.Hour)
		if err := context.Cause(h.Context()); err != nil {
			t.Errorf("%v; the store was asked %d times", err, f.renews.Load())
		}
		_ = h.Release()
		require.NoError(t, g.Close(t.Context()))
	})
}
