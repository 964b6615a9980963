package redisstore_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// busyPool is a hook that stands in for a connection pool and for a server without leases.
type busyPool struct {
	until  time.Time    // No connection is free before this time.
	gaveUp atomic.Int32 // This many batches have stopped waiting for one.
}

func (*busyPool) DialHook(next redis.DialHook) redis.DialHook { return next }

func (p *busyPool) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return p.process(ctx, []redis.Cmder{cmd}) }
}

func (p *busyPool) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return p.process
}

func (p *busyPool) process(ctx context.Context, cmds []redis.Cmder) error {
	select {
	case <-time.After(max(time.Until(p.until), time.Millisecond)):
	case <-ctx.Done():
		p.gaveUp.Add(1)
		for _, cmd := range cmds {
			cmd.SetErr(ctx.Err())
		}
		return ctx.Err()
	}
	for _, cmd := range cmds {
		cmd.(interface{ SetVal(text string) }).SetVal("N")
	}
	return nil
}

// A release that has only waited for a connection cannot have ended the lease itself.
func TestALostLeaseIsReportedAfterAWaitForThePool(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool, rdb := &busyPool{}, redis.NewClient(&redis.Options{Addr: "127.0.0.1:0"}) // Nothing dials the address.
		defer func() { assert.NoError(t, rdb.Close()) }()
		rdb.AddHook(pool)
		s := newStore(t, rdb)
		release := func(name string) error { return s.Release(t.Context(), guard.Lease{Request: request(name), Token: 1}) }
		require.ErrorIs(t, release("x"), guard.ErrLost) // After a prompt answer, callers send the batches.

		pool.until = time.Now().Add(100 * time.Millisecond)
		var releases sync.WaitGroup
		for i := range 64 {
			releases.Go(func() { assert.ErrorIs(t, release(fmt.Sprint("x", i)), guard.ErrLost) })
			synctest.Wait()
		}
		releases.Wait()
		assert.Positive(t, pool.gaveUp.Load())
	})
}
