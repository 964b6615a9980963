package guard_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

func TestSleepShorterThanTheRestRenewsAtOnce(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a Guard checks periodically for a sleep of the machine only on Linux")
	}
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(30*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		guard.Sleep(20 * time.Second)
		assert.True(t, guard.Holds(h.Context(), g.Name("a")), "9.7 s are left")
		assert.Equal(t, 9700*time.Millisecond, time.Until(h.Until()))
		time.Sleep(250 * time.Millisecond)
		synctest.Wait()
		assert.Equal(t, int32(1), store.renews.Load(), "noticed by the next tick")
		assert.Equal(t, 29700*time.Millisecond, time.Until(h.Until()))
		require.NoError(t, h.Release())
	})
}

func TestSleepBeyondTheLeaseIsALossEvenIfTheKeyIsStillOurs(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(30*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		guard.Sleep(40 * time.Second)
		assert.False(t, guard.Holds(h.Context(), g.Name("a")), "before any timer has run")
		require.ErrorIs(t, context.Cause(h.Context()), guard.ErrLost)
		require.ErrorIs(t, h.Release(), guard.ErrLost)
		assert.Zero(t, store.renews.Load())
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestSleepIsNoticedByTheTick(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a Guard checks periodically for a sleep of the machine only on Linux")
	}
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults(), guard.TTL(30*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		ended := h.Context().Done() // Context reads the clock itself, so it must not be called after the sleep.
		start := time.Now()
		guard.Sleep(40 * time.Second)
		<-ended
		assert.Equal(t, 250*time.Millisecond, time.Since(start))
		require.ErrorIs(t, h.Release(), guard.ErrLost)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The next call in the line must not begin on a lease that ended while the
// machine slept: its timers stood still, too.
func TestALeaseThatEndedInASleepIsNotHandedOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(30*time.Second))
		first, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		next, done := make(chan fence.Token, 1), make(chan struct{})
		go func() {
			defer close(done)
			assert.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
				next <- fence.From(ctx)
				return ctx.Err()
			}))
		}()
		synctest.Wait()
		guard.Sleep(40 * time.Second)
		require.ErrorIs(t, first.Release(), guard.ErrLost)
		assert.GreaterOrEqual(t, <-next, first.Token()+guard.TokensPerGrant, "a grant of its own")
		<-done
	})
}

func TestGrantAcrossASleepIsConfirmedByARenewal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			guard.Sleep(20 * time.Second)
			return l, err
		}
		g := newGuard(t, store, guard.TTL(30*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		assert.Equal(t, int32(1), store.renews.Load())
		assert.InDelta(t, 29700*time.Millisecond, time.Until(h.Until()), 10)
		require.NoError(t, h.Release())
	})
}
