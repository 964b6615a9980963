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
}

func (s *redlockQueue) Acquire(_ context.Context, r guard.Request) (guard.Lease, error) {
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
