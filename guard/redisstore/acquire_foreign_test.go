package redisstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// Programs that lock with a plain SET NX PX and we exclude each other.
func TestAPlainSetExcludesUsAndIsExcluded(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	g := newGuard(t, rdb)
	name := g.Name(redistest.Unique(t))
	key := leaseKey(name.String())
	theirs := func() bool {
		ok, err := rdb.SetNX(t.Context(), key, "theirs", 1400*time.Millisecond).Result()
		require.NoError(t, err)
		return ok
	}
	require.NoError(t, guard.Do(t.Context(), name, func(context.Context) error {
		assert.False(t, theirs(), "they cannot enter")
		return nil
	}))
	require.True(t, theirs())
	err := guard.Do(t.Context(), name.Wait(0), unreached(t))
	var held *guard.HeldError
	require.ErrorAs(t, err, &held)
	assert.True(t, held.Foreign)
	assert.Positive(t, held.RetryIn)
	assert.ErrorContains(t, err, "another program")
	// We wait for the end of theirs, and leave their value alone.
	start := time.Now()
	done := make(chan error, 1)
	go func() { done <- guard.Do(t.Context(), name, nothing) }()
	isQueued(t, rdb, name.String(), 1)
	assert.Equal(t, "theirs", value(t, rdb, key))
	require.NoError(t, <-done)
	assert.Less(t, time.Since(start), tier.Bound(3*time.Second))
}

// Their key has no expiry, and their DEL wakes nobody.
func TestAPlainSetWithoutExpiryIsWaitedFor(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	a, b := newGuard(t, rdb), newGuard(t, rdb)
	name := redistest.Unique(t)
	key := leaseKey(name)
	require.NoError(t, rdb.Set(t.Context(), key, "theirs", 0).Err())
	entered := make(chan time.Time, 2)
	done := make(chan error, 2)
	for _, g := range []*guard.Guard{a, b} {
		go func() {
			done <- guard.Do(t.Context(), g.Name(name), func(context.Context) error { entered <- time.Now(); return nil })
		}()
	}
	isQueued(t, rdb, name, 2)
	held := refused(t, newStore(t, rdb), request(name))
	assert.True(t, held.Foreign)
	assert.Zero(t, held.RetryIn, "unknown, not over")
	time.Sleep(300 * time.Millisecond)
	assert.Equal(t, "theirs", value(t, rdb, key))
	assert.EqualValues(t, -1, pttl(t, rdb, key))
	require.NoError(t, rdb.Del(t.Context(), key).Err())
	deleted := time.Now()
	require.NoError(t, <-done)
	require.NoError(t, <-done)
	assert.Less(t, (<-entered).Sub(deleted), tier.Bound(time.Second), "the head polls")
}

// Values that look strange, and times to live that fit in no Duration.
func TestForeignValuesOfAnyKindAreHeldByAnother(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	store := newStore(t, rdb)
	for _, v := range []string{"", " ", "x y z", "G 5 1 1", "-" + newOwner() + "|", "-" + newOwner() + "|abc|", "\x00\xff", "H 1 2 3"} {
		for _, ttl := range []any{nil, 1_000_000, int64(9_223_372_036_854), int64(200_000_000_000_000), int64(9_000_000_000_000_000_000)} {
			name := redistest.Unique(t)
			args := []any{"SET", leaseKey(name), v}
			if ttl != nil {
				args = append(args, "PX", ttl)
			}
			require.NoError(t, rdb.Do(t.Context(), args...).Err())
			held := refused(t, store, request(name))
			assert.Equal(t, v != "", held.Foreign, "%q", v)
			assert.GreaterOrEqual(t, held.RetryIn, time.Duration(0))
			assert.Equal(t, v, value(t, rdb, leaseKey(name)))
		}
	}
}

func TestWhoDoesNotQueueLeavesNoTrace(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, redistest.Unhurried)
	a, b := newStore(t, rdb), newStore(t, rdb)
	l := acquire(t, a, request("x"))
	before := value(t, rdb, fenceKey("x"))
	held := refused(t, b, request("x"))
	assert.Equal(t, l.Token, held.Token)
	assert.Equal(t, l.Token, held.Mark)
	assert.WithinDuration(t, time.Now(), held.Time, 5*time.Second)
	g := newGuard(t, rdb)
	ran, err := guard.Try(t.Context(), g.Name("x"), unreached(t))
	assert.False(t, ran)
	require.NoError(t, err)
	assert.Len(t, s.Keys("lock:{x}"), 2)
	assert.Equal(t, before, value(t, rdb, fenceKey("x")))
	assert.Equal(t, byte('-'), value(t, rdb, leaseKey("x"))[0])
	require.NoError(t, a.Release(t.Context(), l))
}

// In a rolling migration callers of another library, which poll, get their turns beside
// processes that always wait.
func TestAPollingLibraryGetsItsTurns(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	ctx, stop := context.WithCancel(t.Context())
	var ours sync.WaitGroup
	for range 2 {
		g := newGuard(t, s.Client(t))
		for range 4 {
			ours.Go(func() {
				for ctx.Err() == nil {
					_ = guard.Do(ctx, g.Name("x"), func(context.Context) error { time.Sleep(time.Millisecond); return nil })
				}
			})
		}
	}
	turns := 0
	for end := time.Now().Add(20 * time.Second); turns < 5 && time.Now().Before(end); time.Sleep(time.Millisecond) {
		if got, err := rdb.SetNX(ctx, leaseKey("x"), "theirs", time.Second).Result(); err == nil && got {
			turns++
			require.NoError(t, rdb.Del(ctx, leaseKey("x")).Err())
		}
	}
	stop()
	ours.Wait()
	require.Equal(t, 5, turns)
}

// Its members look like leases that are over.
func TestAnotherProgramsSortedSetIsLeftAlone(t *testing.T) {
	t.Parallel()
	rdb, name := redistest.Shared(t).Client(t), redistest.Unique(t)
	store, key := newStore(t, rdb), leaseKey(name)
	require.NoError(t, rdb.ZAdd(t.Context(), key, redis.Z{Score: 1, Member: "ann"}, redis.Z{Score: 2, Member: "ben"}).Err())
	for _, r := range []guard.Request{request(name), reader(name, time.Second)} {
		_, err := store.Acquire(t.Context(), r)
		require.Error(t, err)
		assert.Error(t, store.Release(t.Context(), guard.Lease{Request: r}))
	}
	assert.Equal(t, []string{"ann", "ben"}, rdb.ZRange(t.Context(), key, 0, -1).Val())
}
