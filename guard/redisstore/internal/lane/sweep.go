package lane

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// maxSweeps is how often a check pings the idle connections at most. One sweep misses dead
// connections if a live one is back in the pool in time to take a second ping.
const maxSweeps = 3

// closeDeadConnections makes go-redis close the idle connections that do not answer within limit.
// Otherwise it would hand them out one after the other.
func closeDeadConnections(ctx context.Context, node *redis.Client, limit time.Duration) {
	var results pingResults
	node = privateCopy(node, limit)
	node.AddHook(&results)
	for range maxSweeps {
		sweep(ctx, node)
		if foundDead := results.timedOut.Swap(false); !foundDead {
			return
		}
	}
}

// sweep sends as many pings at once as there are idle connections.
func sweep(ctx context.Context, node *redis.Client) {
	var pings sync.WaitGroup
	defer pings.Wait()
	ping := func(n uint32, process redis.ProcessHook) {
		for range n {
			pings.Go(func() {
				defer storekit.Recover(Panicked, new(error))
				_ = process(ctx, &once{StringCmd: redis.NewStringCmd(ctx, "ping")}) // pingResults takes the error.
			})
		}
	}
	stats := node.PoolStats()
	ping(stats.IdleConns, node.Process)
	if stats.PipelineStats != nil { // Pipelines have a pool of their own by default.
		ping(stats.PipelineStats.IdleConns, func(ctx context.Context, cmd redis.Cmder) error {
			_, err := node.Pipelined(ctx, func(p redis.Pipeliner) error { return p.Process(ctx, cmd) })
			return err
		})
	}
}

// pingResults is a hook that takes the errors of a sweep's pings. A copy of a
// client has the application's hooks before this one, and one of them may be a circuit breaker.
type pingResults struct{ timedOut atomic.Bool }

func (*pingResults) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r *pingResults) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return r.take(cmd, next(ctx, cmd)) }
}

func (r *pingResults) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { return r.take(cmds[0], next(ctx, cmds)) }
}

func (r *pingResults) take(cmd redis.Cmder, err error) error {
	if _, isPing := cmd.(*once); !isPing { // The handshake of a new connection needs its errors.
		return err
	}
	if IsTimeout(err) {
		r.timedOut.Store(true)
	}
	cmd.SetErr(nil)
	return nil
}
