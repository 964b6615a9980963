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

// losingOne answers after 2 ms. It grants the request with that number, but loses the answer.
func losingOne(lose int32) *faults {
	store, count := newFaults(), new(atomic.Int32)
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		time.Sleep(2 * time.Millisecond)
		l, err := store.Store.Acquire(ctx, r)
		if count.Add(1) == lose {
			return guard.Lease{}, hang(ctx)
		}
		return l, err
	}
	return store
}

func TestSharedCallersEnterTogether(t *testing.T) {
	for _, tc := range []struct {
		callers, permits int
		lose             int32
		within           time.Duration
	}{
		{callers: 1000, permits: 1000, within: 20 * time.Millisecond},
		{callers: 1000, permits: 100, within: 20 * time.Millisecond},
		{callers: 100, permits: 100, lose: 10, within: 600 * time.Millisecond},
	} {
		bubble(t, func(t *testing.T) {
			store := losingOne(tc.lose)
			g := newGuard(t, store, guard.AtMost(tc.permits))
			var inside atomic.Int32
			var all sync.WaitGroup
			for i := range tc.callers {
				all.Go(func() {
					assert.NoError(t, guard.Do(t.Context(), g.Name("a"), func(context.Context) error {
						if int(inside.Add(1)) <= tc.permits {
							assert.Less(t, i, tc.permits, "a later caller entered first")
						}
						time.Sleep(time.Second)
						return nil
					}))
				})
				synctest.Wait()
			}
			time.Sleep(tc.within)
			assert.EqualValues(t, tc.permits, inside.Load())
			all.Wait()
			require.NoError(t, g.Close(t.Context()))
			assert.True(t, free(t, store, "a"))
			assert.Less(t, int(store.acquires.Load()), 2*tc.callers)
		})
	}
}

func TestSharedCallersDoNotOvertakeAWriter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, losingOne(0))
		var entered atomic.Int32
		var all sync.WaitGroup
		for i := range 101 {
			n := g.With(guard.Shared()).Name("a")
			if i == 50 {
				n = g.Name("a")
			}
			all.Go(func() {
				assert.NoError(t, guard.Do(t.Context(), n, func(context.Context) error {
					assert.Equal(t, i == 50, entered.Add(1) == 51)
					time.Sleep(time.Second)
					return nil
				}))
			})
			synctest.Wait()
		}
		all.Wait()
	})
}
