package guard_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestWaiterGetsTheNameWhenTheRivalLeavesOrDies(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(100*time.Millisecond))
		l := rival(t, store, "a", time.Hour)
		time.AfterFunc(time.Minute, func() { _ = store.Store.Release(context.Background(), l) })
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.Equal(t, time.Minute, time.Since(start), "woken, not polled")
		rival(t, store, "b", 10*time.Second)
		start = time.Now()
		require.NoError(t, guard.Do(t.Context(), g.Name("b"), nothing))
		assert.InDelta(t, 10*time.Second, time.Since(start), float64(2*time.Millisecond))
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestServiceThatComesBackIsUsed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		start := time.Now()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if time.Since(start) < 20*time.Second {
				return guard.Lease{}, broken()
			}
			return store.Store.Acquire(ctx, r)
		}
		g := newGuard(t, store)
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.Less(t, time.Since(start), 21*time.Second)
		require.NoError(t, g.Close(t.Context()))
	})
}

type permanentError struct{}

func (permanentError) Error() string     { return "NOPERM" }
func (permanentError) Is(err error) bool { return err == guard.ErrUnavailable }
func (permanentError) Permanent() bool   { return true }

func TestPermanentRefusalIsNotRetried(t *testing.T) {
	bubble(t, func(t *testing.T) {
		for _, refusal := range []error{permanentError{}, guard.ErrInvalid, guard.ErrUnsupported, errors.New("unheard of")} {
			store := newFaults()
			store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, refusal }
			g := newGuard(t, store)
			start := time.Now()
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), refusal)
			assert.Zero(t, time.Since(start))
			assert.Equal(t, int32(1), store.acquires.Load())
			require.NoError(t, g.Close(t.Context()))
		}
	})
}
