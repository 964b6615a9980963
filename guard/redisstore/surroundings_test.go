package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// A lease that came from another process once lasted for 300 ms only, until its first
// renewal: whoever stood still then had lost it, whatever the TTL.
func TestAStallAfterAHandOverIsHarmless(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	a, b := newGuard(t, s.Client(t)), newGuard(t, s.Client(t))
	for i := range 3 {
		name := fmt.Sprint(i)
		held, err := guard.Acquire(t.Context(), a.Name(name))
		require.NoError(t, err)
		time.AfterFunc(50*time.Millisecond, func() { _ = held.Release() })
		require.NoError(t, guard.Do(t.Context(), b.Name(name), func(ctx context.Context) error {
			s.Freeze()
			time.Sleep(350 * time.Millisecond)
			s.Thaw()
			time.Sleep(50 * time.Millisecond)
			return ctx.Err()
		}))
	}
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

// SUBSCRIBE gets no answer, and all else works. Calls once waited for it first, and
// those with little time did not get a free name.
func TestNobodyWaitsForTheSubscription(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	link := redistest.NewProxy(t, s.Addr())
	link.Swallow(redistest.Match{Command: "SUBSCRIBE", Times: -1})
	other, g := newGuard(t, s.Client(t)), newGuard(t, link.Client(t))
	short := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 80*time.Millisecond)
		defer cancel()
		return guard.Do(ctx, g.Name("x"), nothing)
	}
	held, err := guard.Acquire(t.Context(), other.Name("x"))
	require.NoError(t, err)
	eventually(t, "80 ms are enough to hear that it is held", func() bool { return errors.Is(short(), guard.ErrHeld) })
	require.NoError(t, held.Release())
	eventually(t, "80 ms are enough to get it", func() bool { return short() == nil })
}

// What will never get better is told at once. It was once tried for 30 s.
func TestAClosedClientIsToldAtOnce(t *testing.T) {
	t.Parallel()
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	require.NoError(t, rdb.Close())
	g := newGuard(t, rdb)
	within(t, time.Second, func() {
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("x"), nothing), guard.ErrUnavailable)
	})
}

// buggy is a hook that panics on demand.
type buggy struct {
	key   atomic.Pointer[string] // The next command that mentions this key panics.
	dials atomic.Bool            // Every dial panics.
}

func (b *buggy) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if b.dials.Load() {
			panic("a bug in a hook")
		}
		return next(ctx, network, addr)
	}
}

func (b *buggy) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if key := b.key.Load(); key != nil && strings.Contains(cmd.String(), *key) {
			b.key.Store(nil)
			panic("a bug in a hook")
		}
		return next(ctx, cmd)
	}
}

func (b *buggy) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// Requests go out on goroutines of the store's own too, where a panic ends the process.
// Each panic is aimed at a new name, because the hook also sees what the store sends in the
// background, such as the handshake of its subscription.
func TestAHookThatPanicsCostsOneCall(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t, redistest.Unhurried)
	hook := &buggy{}
	rdb.AddHook(hook)
	g := newGuard(t, rdb)
	for i := range 20 { // on the caller's goroutine, and on others
		name := g.Name(fmt.Sprint("x", i))
		key := leaseKey(name.String())
		hook.key.Store(&key)
		err := guard.Do(t.Context(), name, nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "a bug in a hook")
		eventually(t, "the Guard abandons the owner", func() bool { return len(rdb.Keys(t.Context(), key+":x:*").Val()) > 0 })
		require.NoError(t, guard.Do(t.Context(), name, nothing))
	}
}

// Who waits has a connection of its own for messages, which a hook sees, too.
func TestAHookThatPanicsForTheSubscriptionIsContained(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	hook := &buggy{}
	rdb.AddHook(hook)
	a, b := newGuard(t, s.Client(t)), newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), b.Name("y"), nothing)) // there is a connection
	held, err := guard.Acquire(t.Context(), a.Name("x"))
	require.NoError(t, err)
	hook.dials.Store(true)
	time.AfterFunc(50*time.Millisecond, func() { _ = held.Release() })
	_ = guard.Do(t.Context(), b.Name("x"), nothing) // it may need another connection, too
	hook.dials.Store(false)
	require.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
}

// A store for each request, as some libraries want it, once slowed all of the client's
// commands down: each one added a hook for good.
func TestManyStoresOnOneClientAddOneHook(t *testing.T) {
	rdb := redistest.Start(t).Client(t)
	// The quickest of many commands is one that no other process has interrupted.
	ping := func() (allocs float64, quickest time.Duration) {
		quickest = time.Hour
		allocs = testing.AllocsPerRun(500, func() {
			began := time.Now()
			_ = rdb.Ping(t.Context()).Err()
			quickest = min(quickest, time.Since(began))
		})
		return allocs, quickest
	}
	newStore(t, rdb)
	before, one := ping()
	for range 5000 {
		newStore(t, rdb)
	}
	after, many := ping()
	assert.InDelta(t, before, after, 1)
	assert.Less(t, many, 4*one+200*time.Microsecond)
}

// One release once cleared all dead waiters, in which time the server served nobody.
func TestManyDeadWaitersDoNotBlockTheServer(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	held, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	const dead = 20_000
	p := s.Client(t, redistest.Unhurried).Pipeline() // A busy machine can take longer than the usual write timeout to send it.
	for i := range dead {
		owner := fmt.Sprintf("%022d", i)
		p.ZAdd(t.Context(), leaseKey("x")+":q", redis.Z{Score: float64(i), Member: owner})
		p.HSet(t.Context(), leaseKey("x")+":w", owner, "1|0|channel||label")
	}
	p.Set(t.Context(), fenceKey("x"), fmt.Sprintf("%d|%d", held.Token(), time.Now().Add(time.Hour).UnixMilli()), time.Hour)
	p.Set(t.Context(), leaseKey("x"), "+"+value(t, rdb, leaseKey("x"))[1:], time.Minute)
	_, err = p.Exec(t.Context())
	require.NoError(t, err)
	waiter, other := make(chan error, 1), newGuard(t, rdb)
	go func() { waiter <- guard.Do(t.Context(), other.Name("x"), nothing) }()
	require.NoError(t, held.Release())
	require.NoError(t, <-waiter)
	assert.Greater(t, rdb.ZCard(t.Context(), leaseKey("x")+":q").Val(), int64(dead*9/10), "a few at a time")
}
