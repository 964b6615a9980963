package redisstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/retry"
)

func TestAServerThatCanEvictGrantsNothing(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru")
	for name, opts := range map[string][]redisstore.Option{"default": nil, "no waiting": {redisstore.Replicas(0)}} {
		g := newGuardOn(t, newStore(t, server.Client(t), opts...))
		for range 2 { // The first request is granted before the store knows the server.
			err := guard.Do(t.Context(), g.Name(name), unreached(t))
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorContains(t, err, "maxmemory-policy is volatile-lru")
			require.ErrorContains(t, err, "redisstore.AllowEviction()")
			assert.True(t, retry.IsPermanent(err))
		}
		require.NoError(t, g.Close(t.Context()))
	}
	nothingLeft(t, server, "")
}

func TestCheckAndTheStoreAgreeOnEviction(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t, "--appendonly", "yes").Client(t)
	for _, tc := range []struct {
		limit, policy string
		opts          []redisstore.Option
		fit           bool
		warnings      []string
	}{
		{limit: "1gb", policy: "noeviction", fit: true},
		{limit: "0", policy: "allkeys-lru", fit: true, warnings: []string{"eviction"}},
		{limit: "1gb", policy: "allkeys-lru", opts: []redisstore.Option{redisstore.AllowEviction()}, fit: true, warnings: []string{"eviction"}},
		{limit: "1gb", policy: "allkeys-lru"},
	} {
		setting(t, rdb, "maxmemory", tc.limit)
		setting(t, rdb, "maxmemory-policy", tc.policy)
		_, err := newStore(t, rdb, tc.opts...).Acquire(t.Context(), request(newOwner()))
		assert.Equal(t, tc.fit, err == nil, "%+v: %v", tc, err)

		found := newStore(t, rdb, tc.opts...).Diagnose(t.Context())
		assert.Equal(t, tc.fit, found.Err() == nil, "%+v: %v", tc, found.Err())
		assert.Equal(t, tc.warnings, warnings(found), "%+v", tc)
		for _, f := range found {
			assert.True(t, f.Err == nil || f.Topic == "eviction", "%+v", f)
		}
	}
}

func TestAChangeToEvictionIsAnOutageThatHoldersOutlast(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t, "--maxmemory", "1gb").Client(t)
	s := newStore(t, rdb)
	held := acquire(t, s, request("held"))
	setting(t, rdb, "maxmemory-policy", "allkeys-lru")
	redisstore.AgeFacts(s, 21*time.Second)

	_, err := s.Acquire(t.Context(), request("x"))
	require.ErrorContains(t, err, "allkeys-lru")
	assert.False(t, retry.IsPermanent(err))
	held, err = s.Renew(t.Context(), held)
	require.NoError(t, err)
	require.NoError(t, s.Release(t.Context(), held))

	setting(t, rdb, "maxmemory-policy", "noeviction")
	acquire(t, s, request("y"))
}

func TestOnAClusterOnlyTheNodeThatEvictsGrantsNothing(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t)
	cache := nodes.Of("a").Client(t)
	require.NotEqual(t, nodes.Of("a"), nodes.Of("b"))
	setting(t, cache, "maxmemory", "1gb")
	setting(t, cache, "maxmemory-policy", "allkeys-lru")

	s := newStore(t, nodes.Client(t))
	_, err := s.Acquire(t.Context(), request("a"))
	require.ErrorContains(t, err, "allkeys-lru")
	acquire(t, s, request("b"))
}

func TestTheCommandOfTheLockPageAllowsEvictionIfTheStoreDoes(t *testing.T) {
	t.Parallel()
	server := redistest.Shared(t)
	_, urls, _ := newStore(t, server.Client(t), redisstore.AllowEviction()).CommandTarget()
	assert.Equal(t, []string{"redis://" + server.Addr() + "?allow_eviction=true"}, urls)
}
