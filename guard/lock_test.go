package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestHeld(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(3*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		assert.Positive(t, h.Token())
		assert.Contains(t, h.String(), "a held with token ")
		time.Sleep(900 * time.Millisecond)
		require.NoError(t, h.Extend(t.Context()))
		assert.Equal(t, 2970*time.Millisecond, time.Until(h.Until()))
		time.Sleep(time.Minute)
		assert.NoError(t, h.Context().Err(), "renewed until it is released")
		require.NoError(t, h.Release())
		assert.ErrorIs(t, h.Context().Err(), context.Canceled)
		require.NoError(t, h.Release(), "the same again")
		assert.Equal(t, int32(1), store.releases.Load())
		require.ErrorIs(t, h.Extend(t.Context()), guard.ErrLost)
	})
}

func TestExtendReportsALoss(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, guard.ErrLost }
		g := newGuard(t, store)
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		require.ErrorIs(t, h.Extend(t.Context()), guard.ErrLost)
		require.ErrorIs(t, context.Cause(h.Context()), guard.ErrLost)
		require.ErrorIs(t, h.Extend(t.Context()), guard.ErrLost)
		require.ErrorIs(t, h.Release(), guard.ErrLost)
		require.NoError(t, g.Close(t.Context()))
	})
}

// Its answer may come after the end.
func TestExtendTellsThatTheLeaseIsOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			if f.renews.Load() > 1 {
				return guard.Lease{}, hang(ctx) // renewals get no answer
			}
			l, err := f.Store.Renew(ctx, l)
			time.Sleep(2 * time.Second) // that of Extend comes late
			return l, err
		}
		g := newGuard(t, f, guard.TTL(time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		time.Sleep(100 * time.Millisecond)

		err = h.Extend(t.Context())
		if lost := context.Cause(h.Context()); err == nil && lost != nil {
			t.Errorf("Extend returned nil, but: %v", lost)
		}
		_ = h.Release()
		require.NoError(t, g.Close(t.Context()))
	})
}

// The context may have ended since another lock was lost.
func TestExtendUnderAnEndedContextLosesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		g := newGuard(t, f, guard.TTL(time.Minute))
		short := g.Class("short", guard.MaxHold(time.Second))
		one, err := guard.Acquire(t.Context(), short.Name("one"))
		require.NoError(t, err)
		two, err := guard.Acquire(t.Context(), g.Name("two"))
		require.NoError(t, err)
		<-one.Context().Done() // MaxHold of "one"

		err = two.Extend(one.Context()) // "after any other error the lease stands until Until"
		t.Logf("Extend: %v", err)
		if err := two.Context().Err(); err != nil {
			t.Errorf("the work under two was ended, though its lease stands: %v", two.Release())
		}
		_ = one.Release()
		_ = two.Release()
	})
}

func TestRenewalsGoOnWhateverExtendDoes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			if f.renews.Load() <= 3 { // lost on the way
				return guard.Lease{}, hang(ctx)
			}
			return f.Store.Renew(ctx, l)
		}
		g := newGuard(t, f, guard.TTL(6*time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		for range 3 {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				_ = h.Extend(ctx)
			}()
		}
		time.Sleep(8 * time.Second)
		if err := context.Cause(h.Context()); err != nil {
			t.Errorf("%v; the store has answered since the 3rd request, and was asked %d times", err, f.renews.Load())
		}
		_ = h.Release()
		require.NoError(t, g.Close(t.Context()))
	})
}

// This is one of the differences from other libraries that docs/moving.md lists.
func TestALockThatIsNeverReleasedExpiresOnlyWithMaxHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		defer locks.Close(t.Context())

		ctx, cancel := context.WithCancel(t.Context())
		unlimited, limited := locks.Name("unlimited"), locks.With(guard.MaxHold(time.Minute)).Name("limited")
		for _, name := range []guard.Name{unlimited, limited} {
			forgotten, err := guard.Acquire(ctx, name)
			require.NoError(t, err)
			defer forgotten.Release()
		}
		cancel()

		const defaultTTL = 30 * time.Second
		time.Sleep(time.Minute + defaultTTL)
		next, err := guard.Acquire(t.Context(), limited.Wait(0))
		require.NoError(t, err)
		require.NoError(t, next.Release())

		time.Sleep(time.Hour)
		_, err = guard.Acquire(t.Context(), unlimited.Wait(0))
		assert.ErrorIs(t, err, guard.ErrHeld)
	})
}

// The second one waits without holding up the clock.
func TestTwoMayReleaseALockInABubble(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.release = func(ctx context.Context, l guard.Lease) error {
			time.Sleep(time.Millisecond)
			return f.Store.Release(ctx, l)
		}
		l, err := guard.Acquire(t.Context(), newGuard(t, f).Name("a"))
		require.NoError(t, err)
		go func() { _ = l.Release() }()
		require.NoError(t, l.Release())
	})
}
