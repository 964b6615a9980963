package redisstore_test

import (
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// announcesMaintenance is a hook that accepts CLIENT MAINT_NOTIFICATIONS, as a managed server does.
type announcesMaintenance struct{}

func (announcesMaintenance) DialHook(next redis.DialHook) redis.DialHook { return next }

func (announcesMaintenance) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "client" && cmd.Args()[1] == "maint_notifications" {
			return nil
		}
		return next(ctx, cmd)
	}
}

func (announcesMaintenance) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// connections counts what becomes of the connections that it dials.
type connections struct{ closed, collected atomic.Int32 }

type countedConn struct {
	net.Conn
	counts *connections
}

func (c *countedConn) Close() error {
	c.counts.closed.Add(1)
	return c.Conn.Close()
}

func (c *connections) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	counted := &countedConn{conn, c}
	runtime.AddCleanup(counted, func(collected *atomic.Int32) { collected.Add(1) }, &c.collected)
	return counted, nil
}

// forgotten waits until a subscription of rdb has been closed, and the memory of all closed connections is free.
func (c *connections) forgotten(t *testing.T, rdb redis.UniversalClient) {
	t.Helper()
	eventually(t, "a subscription is closed", func() bool { return rdb.PoolStats().PubSubStats.Untracked > 0 })
	eventually(t, "closed connections are collected", func() bool {
		runtime.GC()
		closed := c.closed.Load()
		return closed > 0 && c.collected.Load() >= closed
	})
	runtime.KeepAlive(rdb)
}

func TestTheCheckOfASlowAnswerLeaksNoConnection(t *testing.T) {
	t.Parallel()
	var counts connections
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	rdb := p.Client(t, neverTimesOut, func(o *redis.Options) { o.Dialer = counts.dial })
	rdb.AddHook(announcesMaintenance{})
	p.HoldReply(call(t, "acquire")) // Only a check gets the request past this.
	acquire(t, newStore(t, rdb), request("x"))
	counts.forgotten(t, rdb)
}

// fixedCredentials streams the credentials of the default user.
type fixedCredentials struct{}

func (fixedCredentials) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	return auth.NewBasicCredentials("", ""), func() error { return nil }, nil
}

func TestWaitersLeakNoConnection(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*testing.T, *connections) redis.UniversalClient{
		"maintenance notifications": func(t *testing.T, counts *connections) redis.UniversalClient {
			rdb := redistest.Start(t).Client(t, func(o *redis.Options) { o.Dialer = counts.dial })
			rdb.AddHook(announcesMaintenance{})
			return rdb
		},
		"maintenance notifications on a Cluster": func(t *testing.T, counts *connections) redis.UniversalClient {
			rdb := redistest.Cluster(t).Client(t, func(o *redis.ClusterOptions) { o.Dialer = counts.dial })
			rdb.OnNewNode(func(node *redis.Client) { node.AddHook(announcesMaintenance{}) })
			return rdb
		},
		"streaming credentials": func(t *testing.T, counts *connections) redis.UniversalClient {
			return redistest.Start(t).Client(t, func(o *redis.Options) { o.Dialer, o.StreamingCredentialsProvider = counts.dial, fixedCredentials{} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var counts connections
			rdb := connect(t, &counts)
			store := newStore(t, rdb)
			holder, waiter := request("x"), request("x")
			holder.TTL = time.Hour
			held := acquire(t, store, holder)
			queued(t, store, waiter)
			eventually(t, "subscribed", func() bool { return rdb.PoolStats().PubSubStats.Active > 0 })
			require.NoError(t, store.Release(t.Context(), guard.Lease{Request: waiter}))
			require.NoError(t, store.Release(t.Context(), held))
			counts.forgotten(t, rdb)
		})
	}
}
