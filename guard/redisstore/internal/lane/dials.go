package lane

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// Dials watches the connections of a client. Another server can answer only over a new connection.
type Dials interface {
	// Count returns a number that changes before a new connection carries a request.
	Count() int64
}

// Dials returns the watch on the connections to the server that has key. It sees the dials from its first call on.
func (l *Lanes) Dials(key string) (Dials, error) {
	switch c := l.rdb.(type) {
	case *redis.Client:
		hook := dialHookOf(c)
		l.single.dials.Store(hook)
		return hook, nil
	case *redis.ClusterClient:
		node, err := c.MasterForKey(untraced.Background, key)
		if err != nil {
			return nil, err
		}
		return dialHookOf(node), nil
	}
	return &poolWatch{rdb: l.rdb}, nil
}

type subscriptionKey struct{}

// ForSubscription marks the context of a subscription, whose connection never carries a request.
func ForSubscription(ctx context.Context) context.Context {
	return context.WithValue(ctx, subscriptionKey{}, true)
}

// dialHook counts the connections that a client has opened, for the program too, except those of [ForSubscription].
type dialHook struct {
	install sync.Once
	dials   atomic.Int64
	refused atomic.Bool // The last dial, of any kind, has failed without a timeout.
}

var dialHooks perClient[redis.Client, *dialHook]

func dialHookOf(c *redis.Client) *dialHook {
	h, _ := dialHooks.loadOrStore(c, new(dialHook))
	h.install.Do(func() { c.AddHook(h) })
	return h
}

func (h *dialHook) Count() int64 { return h.dials.Load() }

func (h *dialHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := next(ctx, network, addr)
		h.refused.Store(isDialError(err) && !IsTimeout(err))
		if err == nil && ctx.Value(subscriptionKey{}) == nil {
			h.dials.Add(1)
		}
		return conn, err
	}
}

func (*dialHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (*dialHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// poolWatch is for a wrapper, which may hide a Cluster, whose dials no hook of its own sees. The pool's statistics cost
// more than a hook's counter.
type poolWatch struct{ rdb redis.UniversalClient }

// Count includes closed connections, since a pool with MinIdleConns replaces them without a miss. It is 0 after a panic.
func (w *poolWatch) Count() int64 {
	defer storekit.Recover(Panicked, new(error))
	stats := w.rdb.PoolStats()
	count := int64(stats.Misses) + int64(stats.StaleConns)
	if pipelines := stats.PipelineStats; pipelines != nil {
		count += int64(pipelines.Misses) + int64(pipelines.StaleConns)
	}
	return count
}
