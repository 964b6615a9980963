package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestNewRefusesWhatIsOutOfRange(t *testing.T) {
	t.Parallel()
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	t.Cleanup(func() { _ = rdb.Close() })
	assert.Panics(t, func() { _, _ = redisstore.New(nil) })
	assert.Panics(t, func() { _, _ = redisstore.New((*redis.Client)(nil)) })
	_, err := redisstore.New(rdb, nil)
	require.ErrorIs(t, err, guard.ErrInvalid)
	for _, tc := range []struct {
		name string
		opt  redisstore.Option
		ok   bool
	}{
		{"Prefix", redisstore.Prefix(""), true},
		{"Prefix", redisstore.Prefix("app:"), true},
		{"Prefix", redisstore.Prefix(strings.Repeat("p", 64)), true},
		{"Prefix", redisstore.Prefix(strings.Repeat("p", 65)), false},
		{"Prefix", redisstore.Prefix("{app}"), false},
		{"Prefix", redisstore.Prefix("a}"), false},
		{"Prefix", redisstore.Prefix("a b"), false},
		{"Prefix", redisstore.Prefix("a|b"), false},
		{"Prefix", redisstore.Prefix("a\n"), false},
		{"Prefix", redisstore.Prefix("é"), false},
		{"MaxTTL", redisstore.MaxTTL(time.Second), true},
		{"MaxTTL", redisstore.MaxTTL(24 * time.Hour), true},
		{"MaxTTL", redisstore.MaxTTL(999 * time.Millisecond), false},
		{"MaxTTL", redisstore.MaxTTL(1500 * time.Millisecond), false},
		{"MaxTTL", redisstore.MaxTTL(25 * time.Hour), false},
	} {
		_, err := redisstore.New(rdb, tc.opt)
		if tc.ok {
			assert.NoError(t, err)
			continue
		}
		assert.ErrorIs(t, err, guard.ErrInvalid)
		assert.ErrorContains(t, err, tc.name)
	}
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

// A Ring that could not reach a server for a moment took the lock on another one.
func TestRingIsRefused(t *testing.T) {
	t.Parallel()
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}})
	t.Cleanup(func() { _ = ring.Close() })
	store, err := redisstore.New(ring)
	assert.Nil(t, store)
	require.ErrorIs(t, err, guard.ErrInvalid)
	assert.ErrorContains(t, err, "Ring")
}

// An AutoPipeliner may be that of a client which looks elsewhere, and waits beyond a deadline.
func TestAnAutoPipelinerIsRefused(t *testing.T) {
	t.Parallel()
	rdb, err := redistest.Shared(t).Client(t).AutoPipeline()
	require.NoError(t, err)
	_, err = redisstore.New(rdb)
	require.ErrorIs(t, err, guard.ErrInvalid)
	assert.ErrorContains(t, err, "AutoPipeliner")
}

func TestOneServerIsNotForCluster(t *testing.T) {
	t.Parallel()
	sentinel := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "x", SentinelAddrs: []string{"127.0.0.1:1"}})
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:1"}})
	for _, c := range []redis.UniversalClient{sentinel, cluster} {
		s, err := redisstore.New(c, redisstore.OneServer())
		if c == sentinel {
			assert.NoError(t, err)
		} else {
			assert.Nil(t, s)
			require.ErrorIs(t, err, guard.ErrInvalid)
			require.ErrorContains(t, err, "OneServer")
		}
		assert.NoError(t, c.Close())
	}
}
