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

func TestReleaseIsBoundedAndGoesOnInTheBackground(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var down atomic.Bool
		down.Store(true)
		store.release = func(ctx context.Context, l guard.Lease) error {
			if down.Load() {
				return hang(ctx)
			}
			return store.Store.Release(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(30*time.Second), guard.ReleaseWithin(2*time.Second))
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.LessOrEqual(t, time.Since(start), 2*time.Second)
		down.Store(false)
		time.Sleep(3 * time.Second)
		assert.True(t, free(t, store.Store, "a"), "long before the lease would have ended")
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestAReleaseHasAllOfAShortLimit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			select {
			case <-time.After(30 * time.Millisecond):
				return store.Store.Release(ctx, l)
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		g := newGuard(t, store, guard.ReleaseWithin(100*time.Millisecond))
		use(t, g, 1, nothing)
		assert.Equal(t, int32(1), store.releases.Load())
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestAReleaseIsNotCutOffOnASlowLink(t *testing.T) {
	for _, trip := range []time.Duration{1100 * time.Millisecond, 3 * time.Second} {
		bubble(t, func(t *testing.T) {
			f := delayed(func() { time.Sleep(trip) })
			f.release = func(ctx context.Context, l guard.Lease) error {
				time.Sleep(trip)
				return f.Store.Release(ctx, l)
			}
			require.NoError(t, guard.Do(t.Context(), newGuard(t, f).Name("x"), nothing))
			time.Sleep(2 * trip)
			assert.True(t, free(t, f.Store, "x"))
		})
	}
}

// With others at the store the next call can only be queued behind them. It does
// not wait for the answer to the release before it.
func TestNextCallAsksWithTheReleaseIfOthersWaitAtTheStore(t *testing.T) {
	const released = 100 * time.Millisecond
	for name, c := range map[string]struct {
		waiters bool
		calls   int
		asks    []time.Duration // when
	}{
		"others, and a next call":   {true, 2, []time.Duration{0, 0}},
		"others, and no next call":  {true, 1, []time.Duration{0}},
		"a next call, and no other": {false, 2, []time.Duration{0, released}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				start := time.Now()
				var asks []time.Duration
				owners := map[string]bool{}
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					if !owners[r.Owner] { // else it repeats its question
						owners[r.Owner] = true
						asks = append(asks, time.Since(start))
					}
					l, err := store.Store.Acquire(ctx, r)
					l.Waiters = c.waiters
					return l, err
				}
				store.release = func(ctx context.Context, l guard.Lease) error {
					time.Sleep(released)
					return store.Store.Release(ctx, l)
				}
				g := newGuard(t, store, guard.Fair())
				live := 0
				var calls sync.WaitGroup
				for range c.calls {
					calls.Go(func() {
						assert.NoError(t, guard.Do(t.Context(), g.Name("a"), func(context.Context) error {
							live++
							assert.Equal(t, 1, live)
							synctest.Wait() // the others stand in line
							live--
							return nil
						}))
					})
				}
				calls.Wait()
				assert.Equal(t, c.asks, asks)
				assert.Equal(t, time.Duration(c.calls)*released, time.Since(start))
				require.NoError(t, g.Close(t.Context()))
				assert.True(t, free(t, store.Store, "a"))
			})
		})
	}
}

// A release that fails changes nothing for the call that has asked meanwhile: its
// owner is another one.
func TestNextCallKeepsItsPlaceWhenTheReleaseFails(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			l.Waiters = true
			return l, err
		}
		store.release = func(ctx context.Context, l guard.Lease) error {
			if store.releases.Load() == 1 {
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(time.Second), guard.Fair())
		start := time.Now()
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		done := make(chan error)
		go func() { done <- guard.Do(t.Context(), g.Name("a"), nothing) }()
		synctest.Wait()
		require.NoError(t, h.Release())
		require.NoError(t, <-done)
		assert.Less(t, time.Since(start), 100*time.Millisecond, "the release was repeated")
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "a"))
	})
}
