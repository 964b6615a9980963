package lane

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file chooses between the two pools of a client. The program's blocking commands, such as BLPOP, can occupy the main one
// for ever. Pipelines have a pool of their own, so a single command goes as a pipeline while the other is crowded.

// watchPoolEvery spares most requests the allocations of the pool's statistics.
const watchPoolEvery = 10 * time.Millisecond

// crowding is what a lane has last seen of its client's pool.
type crowding struct {
	crowded atomic.Bool
	seenAt  atomic.Int64 // It is in Unix ns.
}

// poolIsCrowded is [isCrowded] for the server of q, from a look that may be [watchPoolEvery] older than now.
func (l *lane) poolIsCrowded(q *Request, now time.Time) bool {
	c := &l.crowding
	if age := time.Duration(now.UnixNano() - c.seenAt.Load()); age.Abs() < watchPoolEvery {
		return c.crowded.Load()
	}
	server := l.rdb
	if cluster, is := server.(*redis.ClusterClient); is {
		node := knownNode(cluster, q.texts[0].String())
		if node == nil {
			return false
		}
		server = node
	}
	crowded := isCrowded(server)
	c.crowded.Store(crowded)
	c.seenAt.Store(now.UnixNano())
	return crowded
}

// isCrowded reports whether a single command may have to wait for a connection. That holds from half of the pool on,
// because the last free connection can be gone before the command gets it. It is false after a panic.
func isCrowded(server redis.UniversalClient) bool {
	defer storekit.Recover(Panicked, new(error))
	stats := server.PoolStats()
	if stats.PipelineStats == nil {
		return false
	}
	inUse := int(stats.TotalConns) - int(stats.IdleConns) + int(stats.PendingRequests)
	var size, limit int
	switch c := unwrap(server).(type) {
	case *redis.Client:
		size, limit = c.Options().PoolSize, c.Options().MaxActiveConns
	case *redis.ClusterClient: // The statistics are those of all nodes, and the connections in use may lead to one.
		size, limit = c.Options().PoolSize, c.Options().MaxActiveConns
	default:
		return inUse > 0 && stats.IdleConns == 0
	}
	if limit > 0 {
		size = min(size, limit)
	}
	return inUse > size/2
}

// sendPipeline sends the batch of a worker. If the pool for pipelines cannot connect, go-redis repeats all dials in the main
// pool, so callers would learn of an outage twice as late. While the server is down, the batch therefore uses only the main pool.
func (l *lane) sendPipeline(ctx context.Context, batch []*Request) {
	client, isSingle := l.rdb.(*redis.Client)
	if !isSingle || !l.serverIsDown(client) {
		l.sendAll(ctx, l.rdb.Pipeline(), batch)
		return
	}
	conn := client.Conn()
	defer conn.Close()
	l.sendAll(ctx, conn.Pipeline(), batch)
}

// serverIsDown reports whether the last dial was refused and neither pool has a connection. A refusal alone proves
// too little, since open connections go on working through an outage of DNS.
func (l *lane) serverIsDown(client *redis.Client) bool {
	if dials := l.dials.Load(); dials == nil || !dials.refused.Load() {
		return false
	}
	stats := client.PoolStats()
	return stats.TotalConns == 0 && stats.PipelineStats != nil && stats.PipelineStats.TotalConns == 0
}

// Send calls command with server, or with a pipeline of it if its pool is crowded, and returns the answered command.
func Send[Cmd redis.Cmder](ctx context.Context, server redis.UniversalClient, command func(redis.Cmdable) Cmd) Cmd {
	if !isCrowded(server) {
		return command(server)
	}
	p := server.Pipeline()
	cmd := command(p)
	if _, err := p.Exec(ctx); err != nil { // A hook can fail a pipeline without setting the error of its command.
		cmd.SetErr(err)
	}
	return cmd
}

// knownNode returns the client of the node that has key, or nil if the map of slots does not say. It never blocks, since
// go-redis loads no map for a context that has ended.
func knownNode(cluster *redis.ClusterClient, key string) *redis.Client {
	ended, cancel := context.WithCancel(untraced.Background)
	cancel()
	node, _ := cluster.MasterForKey(ended, key) // It is nil after an error.
	return node
}
