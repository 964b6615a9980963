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
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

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
	return guard.Lease{}, &guard.HeldError{State: guard.State{Name: r.Name}, Wake: s.wake}
}

func TestACallThatWantsAnotherLeaseJoinsTheQueueOfARedlockAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &redlockQueue{Store: memstore.New(), wake: ticket.NewWake()}
		defer ticket.DropWake(store.wake)
		g, err := guard.New(store)
		require.NoError(t, err)
		var calls sync.WaitGroup
		for _, d := range []time.Duration{time.Second, time.Minute} {
			calls.Go(func() {
				_, err := guard.Acquire(t.Context(), g.With(guard.TTL(d), guard.Wait(d)).Name("x"))
				assert.ErrorIs(t, err, guard.ErrHeld)
			})
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		assert.Equal(t, time.Minute, time.Duration(store.lastTTL.Load()))
		calls.Wait()
		require.NoError(t, g.Close(t.Context()))
	})
}

// A result wakes the waiters one after the other, so on a slow link a short one would expire before it reached the last.
func TestRememberAsksARedlockOftenEnoughToSeeAShortResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := func(wake <-chan struct{}) int {
			store := &redlockQueue{Store: memstore.New(), wake: wake}
			g, err := guard.New(store, guard.Wait(950*time.Millisecond))
			require.NoError(t, err)
			_, err = guard.Remember(t.Context(), g.Name("x"), 400*time.Millisecond, func(context.Context) (int, error) { return 1, nil })
			require.ErrorIs(t, err, guard.ErrHeld)
			require.NoError(t, g.Close(t.Context()))
			return int(store.asked.Load())
		}
		wake := ticket.NewWake()
		assert.Equal(t, 10, requests(wake))
		ticket.DropWake(wake)
		assert.Equal(t, 1, requests(wake), "another store that notifies is not polled")
	})
}
