package timing_test

import (
	"context"
	"fmt"
	"slices"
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
	"github.com/holdfast-go/holdfast/guard/redlock"
)

const (
	queueKey   = "lock:{x}:q"
	waitersKey = "lock:{x}:w"
	canary     = "!"
)

// queue returns the owners that wait for the name x.
func (n node) queue() []string {
	all := n.rdb.ZRange(context.Background(), queueKey, 0, -1).Val()
	return slices.DeleteFunc(all, func(owner string) bool { return owner == canary })
}

func (ns nodes) awaitQueue(t *testing.T, length int) {
	t.Helper()
	for _, n := range ns {
		eventually(t, fmt.Sprint(length, " in the queue"), func() bool { return len(n.queue()) == length })
	}
}

// awaitHolder returns when the slower nodes have granted l too.
func (ns nodes) awaitHolder(t *testing.T, l guard.Lease) {
	t.Helper()
	for i := range ns {
		eventually(t, "granted by all", func() bool { return ns.holder(t, i, "x") == l.Owner })
	}
}

// hold takes x for a minute on each of the nodes.
func (ns nodes) hold(t *testing.T) (release func()) {
	t.Helper()
	r := request("x")
	r.TTL, r.Floor = time.Minute, fence.Token(time.Now().Add(20*time.Second).UnixMicro())
	stores := ns.stores(t)
	for _, s := range stores {
		acquire(t, s, r)
	}
	return func() {
		for _, s := range stores {
			require.NoError(t, s.Release(t.Context(), guard.Lease{Request: r, Token: r.Floor}))
		}
	}
}

func (ns nodes) stores(t *testing.T, edit ...func(*redis.Options)) (stores []guard.Store) {
	t.Helper()
	for _, n := range ns {
		s, err := redisstore.New(n.Client(t, edit...))
		require.NoError(t, err)
		stores = append(stores, guard.Stack(s, noGrace))
	}
	return stores
}

func guardOn(t *testing.T, stores []guard.Store, opts ...guard.Option) *guard.Guard {
	t.Helper()
	q, err := redlock.New(stores)
	require.NoError(t, err)
	g, err := guard.New(q, guard.TTL(4*time.Second), guard.Wait(time.Minute))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, g.Close(context.Background())) })
	return g.With(opts...)
}

// turns records who got x, and checks exclusion and tokens.
type turns struct {
	sync.WaitGroup
	mu    sync.Mutex
	order []int
	token fence.Token
}

func (ts *turns) take(t *testing.T, g *guard.Guard, who int) {
	t.Helper()
	assert.NoError(t, guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		if assert.True(t, ts.mu.TryLock(), "two holders") {
			defer ts.mu.Unlock()
			assert.Greater(t, fence.From(ctx), ts.token)
			ts.order, ts.token = append(ts.order, who), fence.From(ctx)
			time.Sleep(5 * time.Millisecond)
		}
		return nil
	}))
}

// lineUp starts one process after the other, and returns when all wait on the watched nodes.
func (ns nodes) lineUp(t *testing.T, processes int, watched nodes) *turns {
	t.Helper()
	ts, stores := &turns{}, watched.stores(t)
	for i := range processes {
		ts.join(t, ns, i)
		for _, store := range stores { // A count would not do, since a waiter has two entries while it changes its owner.
			eventually(t, "in the queue", func() bool { return slices.Contains(queuedLabels(t, store), strconv.Itoa(i)) })
		}
	}
	return ts
}

func waiting() guard.Request {
	r := request("x")
	r.Queue, r.TTL = true, time.Minute
	return r
}

func refused(t *testing.T, s guard.Store, r guard.Request) (held *guard.HeldError) {
	t.Helper()
	_, err := s.Acquire(t.Context(), r)
	require.ErrorAs(t, err, &held)
	return held
}

// join starts a process that takes x once. Its label is its number.
func (ts *turns) join(t *testing.T, ns nodes, who int) {
	t.Helper()
	g := guardOn(t, ns.stores(t), guard.Label(strconv.Itoa(who)))
	ts.Go(func() { ts.take(t, g, who) })
}

// awaitOrder returns when each node has the waiters with these labels, in this order.
func (ns nodes) awaitOrder(t *testing.T, want ...string) {
	t.Helper()
	for _, store := range ns.stores(t) {
		eventually(t, fmt.Sprint("the order ", want), func() bool { return slices.Equal(want, queuedLabels(t, store)) })
	}
}

func queuedLabels(t *testing.T, store guard.Store) (labels []string) {
	t.Helper()
	inspector, ok := guard.As[guard.Inspector](store)
	require.True(t, ok)
	_, queue, err := inspector.Inspect(t.Context(), "x")
	require.NoError(t, err)
	for _, waiter := range queue {
		labels = append(labels, waiter.Holder)
	}
	return labels
}

// awaitRequests returns when the node has run so many scripts since its statistics were reset.
func (n node) awaitRequests(t *testing.T, count int64) {
	t.Helper()
	eventually(t, "requests", func() bool { return n.CommandStats()["evalsha"] >= count })
}

// closed reports whether any node has closed the queue of x.
func (ns nodes) closed(t *testing.T) bool {
	t.Helper()
	return slices.ContainsFunc(ns, func(n node) bool {
		closed, err := n.rdb.HExists(t.Context(), waitersKey, "closed").Result()
		require.NoError(t, err)
		return closed
	})
}

// do runs a command on each node.
func (ns nodes) do(t *testing.T, command ...any) {
	t.Helper()
	for _, n := range ns {
		require.NoError(t, n.rdb.Do(t.Context(), command...).Err())
	}
}

// compete returns when several processes have each taken x so many times.
func (ts *turns) compete(t *testing.T, ns nodes, processes, times int) {
	t.Helper()
	for i := range processes {
		g := guardOn(t, ns.stores(t))
		ts.Go(func() {
			for range times {
				ts.take(t, g, i)
			}
		})
	}
	ts.Wait()
}
