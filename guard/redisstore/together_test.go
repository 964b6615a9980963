package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func reader(name string, ttl time.Duration) guard.Request {
	r := request(name)
	r.Places, r.TTL = 9, ttl
	return r
}

// The key is of another type then.
func TestAWriterWhoseLeaseWentToReadersHasLostIt(t *testing.T) {
	t.Parallel()
	store, name := newStore(t, redistest.Shared(t).Client(t, redistest.Unhurried)), redistest.Unique(t)
	r := request(name)
	r.TTL = 50 * time.Millisecond
	writer := acquire(t, store, r)
	var inside guard.Lease
	eventually(t, "a reader is in", func() (in bool) {
		l, err := store.Acquire(t.Context(), reader(name, 20*time.Second))
		inside = l
		return err == nil
	})
	_, err := store.Renew(t.Context(), writer)
	require.ErrorIs(t, err, guard.ErrLost)
	require.ErrorIs(t, store.Release(t.Context(), writer), guard.ErrLost)
	require.NoError(t, store.Release(t.Context(), inside))
}

// The key of those who hold a name together lives as long as the longest of their leases.
func TestAShortLeaseDoesNotEndTheOthers(t *testing.T) {
	t.Parallel()
	rdb, name := redistest.Shared(t).Client(t), redistest.Unique(t)
	store := newStore(t, rdb)
	long, short := acquire(t, store, reader(name, 20*time.Second)), acquire(t, store, reader(name, time.Second))
	assert.Greater(t, pttl(t, rdb, leaseKey(name)), 10*time.Second)
	short, err := store.Renew(t.Context(), short)
	require.NoError(t, err)
	assert.Greater(t, pttl(t, rdb, leaseKey(name)), 10*time.Second)
	for _, l := range []guard.Lease{long, short} {
		require.NoError(t, store.Release(t.Context(), l))
	}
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

// What a name keeps, and who has it, lasts by the server's clock.
func TestWhenTheServersClockIsStepped(t *testing.T) {
	t.Parallel()
	s := redistest.NodesWithClock(t, 1, 0)[0]
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	runs := 0
	run := func(context.Context) error { runs++; return nil }
	use := func() {
		t.Helper()
		_, err := guard.OncePer(t.Context(), g.Name("job"), time.Hour, run)
		require.NoError(t, err)
		_, err = guard.Remember(t.Context(), g.Name("value"), time.Hour, func(ctx context.Context) (int, error) { return 1, run(ctx) })
		require.NoError(t, err)
	}
	use()
	dead := acquire(t, newStore(t, rdb), reader("shared", time.Minute))
	leader := acquire(t, newStore(t, rdb), request("leader"))
	s.SetClock(-2 * time.Hour)
	use()
	assert.Equal(t, 2, runs, "nothing is run again")
	for _, name := range []string{"job", "value", "shared", "leader"} {
		assert.Greater(t, pttl(t, rdb, leaseKey(name)), 2*time.Hour, "%s stays taken for longer", name)
	}
	s.SetClock(2 * time.Hour)
	use()
	assert.Equal(t, 4, runs, "all that was kept is over")
	require.NoError(t, guard.Do(t.Context(), g.Name("shared").Wait(0), nothing))
	require.NoError(t, guard.Lead(t.Context(), g.Name("leader"), nothing))
	for _, l := range []guard.Lease{dead, leader} {
		_, err := newStore(t, rdb).Renew(t.Context(), l)
		require.ErrorIs(t, err, guard.ErrLost, "the holder hears of it with its next renewal")
	}
}
