package kubestore_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

func TestRollingDeployHandsOnLeadershipAndPosition(t *testing.T) {
	c := parallel(t)
	var leaders, token, confirmed atomic.Int64
	began := make(chan int, 6)
	start := func(id int, ttl time.Duration) (stop func()) {
		s := c.store()
		locks := c.guard(s)
		name := locks.With(guard.TTL(ttl)).Name("leader")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			done <- guard.Lead(ctx, name, func(ctx context.Context) error {
				assert.EqualValues(t, 1, leaders.Add(1))
				defer leaders.Add(-1)
				mine := int64(fence.From(ctx))
				assert.Less(t, token.Swap(mine), mine)
				announce := sync.OnceFunc(func() { began <- id })
				position, _, err := guard.Load[int64](ctx, name)
				if err == nil {
					assert.GreaterOrEqual(t, position, confirmed.Load())
				}
				for err == nil {
					position++
					if err = guard.Save(ctx, name, time.Hour, position); err == nil {
						confirmed.Store(position)
						announce()
					}
				}
				return err
			})
		}()
		return sync.OnceFunc(func() {
			cancel()
			assert.ErrorIs(t, <-done, context.Canceled)
			assert.NoError(t, locks.Close(context.Background()))
			assert.NoError(t, s.Close())
		})
	}

	// The leases outlast the test, so only a release lets the next leader in.
	var stops []func()
	for id := range 3 {
		stops = append(stops, start(id, time.Hour))
		defer stops[id]()
	}
	leader := receive(t, began)
	for old := range 3 {
		stops = append(stops, start(3+old, 2*time.Hour))
		defer stops[3+old]()
		stops[old]()
		if leader == old {
			leader = receive(t, began)
		}
	}
	require.GreaterOrEqual(t, leader, 3)
}
