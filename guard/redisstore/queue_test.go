package redisstore_test

import (
	"context"
	"fmt"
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
