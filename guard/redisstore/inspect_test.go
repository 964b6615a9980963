package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// names lists all that is taken.
func names(t *testing.T, s *redisstore.Store) (list []string) {
	t.Helper()
	require.NoError(t, s.List(t.Context(), func(h guard.State) bool { list = append(list, h.Name); return true }))
	slices.Sort(list)
	return slices.Compact(list)
}

func TestListFindsNamesOnEveryPrimary(t *testing.T) {
	t.Parallel()
	masters, replicas := redistest.ClusterWithReplicas(t)
	s := newStore(t, masters.Client(t, func(o *redis.ClusterOptions) { o.ReadOnly = true }))
	want := []string{}
	for i := range 100 {
		want = append(want, fmt.Sprintf("%02d", i))
		acquire(t, s, request(want[i]))
	}
	assert.Equal(t, want, names(t, s))
	assert.Positive(t, masters.CommandStats()["scan"])
	for _, r := range replicas { // they may be behind
		assert.Zero(t, r.CommandStats()["scan"])
	}
	holders, _, err := s.Inspect(t.Context(), "42")
	require.NoError(t, err)
	assert.Len(t, holders, 1)
}

func TestListKeepsToItsPrefix(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	for _, prefix := range []string{`a*[b]\?:`, "axxb?:", ""} {
		s := newStore(t, rdb, redisstore.Prefix(prefix))
		acquire(t, s, request("of "+prefix))
		assert.Equal(t, []string{"of " + prefix}, names(t, s))
	}
}

func TestOthersValuesAreShownAndNeverTaken(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	s, ctx := newStore(t, rdb), t.Context()
	require.NoError(t, rdb.Set(ctx, leaseKey("text"), strings.Repeat("x", 5000), time.Minute).Err())
	require.NoError(t, rdb.Set(ctx, leaseKey("for ever"), "", 0).Err())
	require.NoError(t, rdb.RPush(ctx, leaseKey("list"), "theirs").Err())
	require.NoError(t, rdb.ZAdd(ctx, leaseKey("set"), redis.Z{Member: "theirs", Score: 1}).Err())
	require.NoError(t, rdb.RPush(ctx, fenceKey("text"), "theirs").Err())
	assert.Equal(t, []string{"for ever", "list", "set", "text"}, names(t, s))
	for _, name := range names(t, s) {
		holders, line, err := s.Inspect(ctx, name)
		require.NoError(t, err)
		require.Len(t, holders, 1)
		assert.Empty(t, line)
		h := holders[0]
		assert.True(t, h.Foreign, name)
		assert.Empty(t, h.Holder+h.Value)
		assert.Equal(t, name == "text", h.RetryIn > 0)
		for _, token := range []fence.Token{0, 1, h.Token} {
			require.ErrorIs(t, s.Break(ctx, name, token), guard.ErrLost)
		}
	}
	assert.Len(t, names(t, s), 4)
}

func TestBadNamesAreRefused(t *testing.T) {
	t.Parallel()
	s := newStore(t, redistest.Shared(t).Client(t))
	for _, name := range []string{"", "a{b", "}"} {
		_, _, err := s.Inspect(t.Context(), name)
		require.ErrorIs(t, err, guard.ErrInvalid)
		require.ErrorIs(t, s.Break(t.Context(), name, 1), guard.ErrInvalid)
	}
}

// The owner releases and renews: whoever knows it has the lease.
func TestNoOwnerIsShown(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	s := newStore(t, rdb)
	alone, together, waits := request("alone"), request("together"), request("alone")
	together.Places = 2
	acquire(t, s, alone)
	acquire(t, s, together)
	queued(t, s, waits)
	for _, name := range []string{"alone", "together"} {
		holders, line, err := s.Inspect(t.Context(), name)
		require.NoError(t, err)
		shown := fmt.Sprintf("%+v", append(holders, line...))
		for _, r := range []guard.Request{alone, together, waits} {
			assert.NotContains(t, shown, r.Owner)
		}
	}
	require.NoError(t, s.Release(t.Context(), guard.Lease{Request: waits}))
}

func TestWorkEndsWhenItsLeaseIsTaken(t *testing.T) {
	t.Parallel()
	const ttl = 3 * time.Second
	srv := redistest.Start(t)
	g, other, s := newGuard(t, srv.Client(t), guard.TTL(ttl)), newGuard(t, srv.Client(t)), newStore(t, srv.Client(t))
	var gate fence.Gate
	var old, next fence.Token
	var taken, told time.Time
	err := guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		old = fence.From(ctx)
		require.NoError(t, gate.Raise(ctx))
		taken = time.Now()
		require.NoError(t, s.Break(ctx, "x", old))
		require.NoError(t, guard.Do(t.Context(), other.Name("x"), func(ctx context.Context) error {
			next = fence.From(ctx)
			return gate.Raise(ctx)
		}))
		require.ErrorIs(t, gate.Raise(ctx), fence.ErrStale)
		<-ctx.Done()
		told = time.Now()
		return nil
	})
	lost, is := errors.AsType[*guard.LostError](err)
	require.True(t, is, err)
	assert.Equal(t, guard.LostForced, lost.Reason)
	assert.Less(t, told.Sub(taken), tier.Bound(ttl), "at the next renewal")
	assert.Greater(t, next, old)
}

func TestScriptBreak(t *testing.T) {
	t.Parallel()
	t.Run("leaves word for as long as the lease would have lasted", func(t *testing.T) {
		t.Parallel()
		l := newLua(t)
		l.token(l.acquire(l.x, hour/1000))
		assert.Equal(t, "N", l.run("break", l.keys(l.y), l.y, "", ""))
		assert.Equal(t, "D", l.run("break", l.keys(l.x), l.x, "", ""))
		assert.Empty(t, l.lease())
		assert.Equal(t, "forced", value(t, l.rdb, l.keys(l.x)[4]))
		l.about(hour/1000, l.keys(l.x)[4])
		assert.Equal(t, "T", l.stand(l.x, 1000))
	})
	t.Run("calls the next one", func(t *testing.T) {
		t.Parallel()
		l := newLua(t)
		l.token(l.acquire(l.x, 20_000))
		l.queue(l.y)
		hears := l.rdb.Subscribe(t.Context(), l.channel(l.y))
		defer hears.Close()
		_, err := hears.Receive(t.Context())
		require.NoError(t, err)
		assert.Equal(t, "D", l.run("break", l.keys(l.x), l.x, "", ""))
		called, err := hears.ReceiveMessage(t.Context())
		require.NoError(t, err)
		assert.Equal(t, l.y, called.Payload)
	})
	t.Run("does not end a rest that came later", func(t *testing.T) {
		t.Parallel()
		l := newLua(t)
		rest := func(owner string) string {
			l.token(l.acquire(owner, 20_000))
			require.Equal(t, "D", l.run("release_and_notify", l.keys(owner), owner, "", "", 20_000, ""))
			return l.lease()
		}
		first := rest(l.x)
		assert.Equal(t, "D", l.run("break", l.keys(""), "", "", first))
		second := rest(l.y)
		assert.Equal(t, "N", l.run("break", l.keys(""), "", "", first))
		assert.Equal(t, second, l.lease())
	})
	t.Run("leaves a value that another program has set meanwhile", func(t *testing.T) {
		t.Parallel()
		l := newLua(t)
		for _, foreign := range []string{"", "x", "x|"} {
			l.set(leaseKey(l.name), foreign, time.Minute)
			assert.Equal(t, "N", l.run("break", l.keys(l.x), l.x, "", ""), "a lease was seen, and %q is there", foreign)
			assert.Equal(t, "N", l.run("break", l.keys(""), "", "", "=result"), "a result was seen, and %q is there", foreign)
			l.about(60_000, leaseKey(l.name))
		}
	})
}

func TestOnlyAListNeedsAnotherRight(t *testing.T) {
	t.Parallel()
	rights := documentedRights(t, "")
	_, _, rdb := user(t, rights...)
	s := newStore(t, rdb)
	l := acquire(t, s, request("x"))
	holders, _, err := s.Inspect(t.Context(), "x")
	require.NoError(t, err)
	assert.Len(t, holders, 1)
	require.ErrorIs(t, s.List(t.Context(), func(guard.State) bool { return true }), guard.ErrUnavailable)
	require.NoError(t, s.Break(t.Context(), "x", l.Token))

	_, _, rdb = user(t, append(rights, "+scan")...)
	s = newStore(t, rdb)
	acquire(t, s, request("x"))
	assert.Equal(t, []string{"x"}, names(t, s))
}

// One name that cannot be read must not hide all others.
func TestAListOutlivesAForeignQueue(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	store := newStore(t, rdb)
	name := redistest.Unique(t)
	_, err := store.Acquire(t.Context(), request(name))
	require.NoError(t, err)
	require.NoError(t, rdb.Set(t.Context(), "lock:{"+name+"}:q", "x", time.Minute).Err())
	holders, line, err := store.Inspect(t.Context(), name)
	require.NoError(t, err)
	assert.Len(t, holders, 1)
	assert.Empty(t, line)
}
