package redisstore_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Each name is used once, as the lock of an order is, and the healthy primaries answer between the failures.
func TestAFrozenPrimaryOfAClusterIsAnOutageForShortDeadlines(t *testing.T) {
	cluster := redistest.Cluster(t)
	store, err := redisstore.New(cluster.Client(t))
	require.NoError(t, err)
	g, err := guard.New(store)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	id := 0
	nameOn := func(primary *redistest.Server) guard.Name {
		for {
			id++
			if name := strconv.Itoa(id); cluster.Of("lock:{"+name+"}") == primary {
				return g.Name(name)
			}
		}
	}
	work := func(context.Context) error { return nil }
	for _, primary := range cluster {
		name := nameOn(primary)
		require.NoError(t, guard.Do(t.Context(), name, work))
		require.Equal(t, primary.Addr(), store.Shard(name.String()))
	}

	var frozen, healthy [15]guard.Name
	for i := range frozen {
		frozen[i], healthy[i] = nameOn(cluster[0]), nameOn(cluster[1])
	}

	cluster[0].Freeze()
	defer cluster[0].Thaw()
	var last error
	for i := range frozen {
		require.NoError(t, guard.Do(t.Context(), healthy[i], work))
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		last = guard.Do(ctx, frozen[i], work)
		cancel()
		require.ErrorIs(t, last, context.DeadlineExceeded)
	}
	assert.ErrorIs(t, last, guard.ErrUnavailable)
	assert.ErrorContains(t, last, "from "+cluster[0].Addr())
	for _, healthy := range cluster[1:] {
		assert.NotContains(t, last.Error(), healthy.Addr())
	}
}

// move hands a slot and its keys from one master to another while it is in use.
func move(t *testing.T, clients []*redis.Client, addrs []string, slot, from, to int) {
	ctx := context.Background()
	id := func(i int) string { return clients[i].Do(ctx, "CLUSTER", "MYID").Val().(string) }
	do := func(i int, args ...any) {
		assert.NoError(t, clients[i].Do(ctx, args...).Err(), args)
	}
	do(to, "CLUSTER", "SETSLOT", slot, "IMPORTING", id(from))
	do(from, "CLUSTER", "SETSLOT", slot, "MIGRATING", id(to))
	host, port := addrs[to][:len("127.0.0.1")], addrs[to][len("127.0.0.1:"):]
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		keys, err := clients[from].Do(ctx, "CLUSTER", "GETKEYSINSLOT", slot, 1).StringSlice()
		assert.NoError(t, err)
		if len(keys) == 0 {
			break
		}
		do(from, "MIGRATE", host, port, "", 0, 2000, "KEYS", keys[0])
	}
	for _, i := range []int{to, from, 0, 1, 2} {
		do(i, "CLUSTER", "SETSLOT", slot, "NODE", id(to))
	}
}

// A Cluster moves the slot of a name, key by key, while processes contend for it.
func TestASlotMovesWhileItIsLocked(t *testing.T) {
	t.Parallel()
	cluster := redistest.Cluster(t)
	rdb := cluster.Client(t)
	addrs := cluster.Addrs()
	clients := make([]*redis.Client, len(addrs))
	at := -1
	for i, s := range cluster {
		clients[i] = s.Client(t)
		if s == cluster.Of(leaseKey("x")) {
			at = i
		}
	}
	slot, err := rdb.ClusterKeySlot(t.Context(), leaseKey("x")).Result()
	require.NoError(t, err)
	var oracle redistest.Oracle
	var mu sync.Mutex
	var tokens []fence.Token
	var work sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for i := range 3 {
		g := newGuard(t, cluster.Client(t), guard.TTL(5*time.Second))
		for range 2 {
			work.Go(func() {
				for ctx.Err() == nil {
					err := guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
						defer oracle.Enter("x")()
						mu.Lock()
						tokens = append(tokens, fence.From(ctx))
						mu.Unlock()
						time.Sleep(time.Duration(i) * time.Millisecond)
						return ctx.Err()
					})
					assert.NoError(t, err)
				}
			})
		}
	}
	used := func() { // somewhere since it was called
		t.Helper()
		count := func() int { mu.Lock(); defer mu.Unlock(); return len(tokens) }
		enough := count() + 10
		eventually(t, "the lock is used", func() bool { return count() >= enough })
	}
	for range 3 {
		used()
		to := (at + 1) % len(addrs)
		move(t, clients, addrs, int(slot), at, to)
		at = to
	}
	used()
	stop()
	work.Wait()
	assert.Equal(t, 1, oracle.Max())
	for i := 1; i < len(tokens); i++ {
		require.Greater(t, tokens[i], tokens[i-1], strconv.Itoa(i))
	}
	t.Log(fmt.Sprint(len(tokens), " acquisitions"))
	nothingLeft(t, cluster, "")
}

// A Cluster client that has not loaded its slots asks for them when it is first used.
// The caller once had to wait for that, whatever its context said.
func TestAColdClusterClientDoesNotHoldUpItsCaller(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t)
	g := newGuard(t, nodes.Client(t))
	for _, n := range nodes {
		n.Freeze()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	within(t, time.Second, func() {
		assert.ErrorIs(t, guard.Do(ctx, g.Name("x"), nothing), context.DeadlineExceeded)
	})
	for _, n := range nodes {
		n.Thaw()
	}
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
}
