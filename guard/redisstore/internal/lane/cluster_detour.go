package lane

import (
	"context"
	"sync"

	"github.com/redis/go-redis/v9"
)

// This file passes a batch through the hooks of a Cluster client before the lane sends it to the nodes itself. A hook may
// change keys, and a name must have the same key with and without replicas.

// detourKey is the key of a context's function that sends a pipeline in place of the Cluster client.
type detourKey struct{}

// detourHook calls that function. It is added when it is first needed, so that it stands behind the program's hooks.
type detourHook struct{}

var detours perClient[redis.ClusterClient, *sync.Once]

// sendThroughHooks is [lane.sendToNodes] behind the hooks of the Cluster client.
func (l *lane) sendThroughHooks(ctx context.Context, cluster *redis.ClusterClient, batch []*Request) {
	install, _ := detours.loadOrStore(cluster, new(sync.Once))
	install.Do(func() { cluster.AddHook(detourHook{}) })

	p := cluster.Pipeline()
	for _, q := range batch {
		_ = p.Process(ctx, q.cmd)
	}
	send := func(ctx context.Context) { l.sendToNodes(ctx, cluster, batch) }
	_, err := p.Exec(context.WithValue(ctx, detourKey{}, send))
	failUnanswered(batch, err)
}

func (detourHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (detourHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (detourHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		send, diverted := ctx.Value(detourKey{}).(func(context.Context))
		_, isOurs := cmds[0].(*once) // A hook may send a pipeline of its own with that context.
		if !diverted || !isOurs {
			return next(ctx, cmds)
		}
		send(ctx)
		return cmds[0].Err() // The other commands keep their own errors.
	}
}
