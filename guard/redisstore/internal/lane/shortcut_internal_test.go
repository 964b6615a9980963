package lane

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// pipelineCounter is a hook of a user that counts the pipelines of the lane.
type pipelineCounter struct{ atomic.Int32 }

func (*pipelineCounter) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (*pipelineCounter) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (c *pipelineCounter) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if cmds[0].Name() == "evalsha" {
			c.Add(1)
		}
		return next(ctx, cmds)
	}
}

func TestACallersPipelineHasTheShortReadLimitAndPassesHooksOnce(t *testing.T) {
	for name, bunches := range map[string]bool{"plain": false, "bunched": true} {
		t.Run(name, func(t *testing.T) {
			proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
			rdb := proxy.Client(t, func(o *redis.Options) { o.ReadTimeout = 20 * time.Second })
			var seen pipelineCounter
			rdb.AddHook(&seen)
			l := newLane(rdb, bunches)
			_, err := rdb.Pipelined(t.Context(), func(p redis.Pipeliner) error { return p.Ping(t.Context()).Err() })
			require.NoError(t, err)
			proxy.Stall()
			f := l.newFlight()
			f.quick, f.batch = true, []*Request{releaseScript.fresh(), releaseScript.fresh()}
			start := time.Now()
			f.process(t.Context())
			assert.Less(t, time.Since(start), 10*time.Second)
			assert.True(t, timedOut(f.batch[0]) && timedOut(f.batch[1]))
			assert.EqualValues(t, 1, seen.Load())
		})
	}
}
