package redisstore_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func newStore(t testing.TB, rdb redis.UniversalClient, opts ...redisstore.Option) *redisstore.Store {
	t.Helper()
	s, err := redisstore.New(rdb, opts...)
	require.NoError(t, err)
	return s
}

func TestContract(t *testing.T) {
	t.Parallel()
	for name, protocol := range map[string]int{"RESP2": 2, "RESP3": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rdb := redistest.Start(t).Client(t, func(o *redis.Options) { o.Protocol = protocol })
			guardtest.Run(t, guardtest.Config{New: func(t *testing.T) guard.Store { return newStore(t, rdb) }})
		})
	}
	t.Run("one server", func(t *testing.T) {
		t.Parallel()
		rdb := redistest.Start(t).Client(t)
		guardtest.Run(t, guardtest.Config{New: func(t *testing.T) guard.Store { return newStore(t, rdb, redisstore.OneServer()) }})
	})
	t.Run("prefix", func(t *testing.T) {
		t.Parallel()
		rdb := redistest.Start(t).Client(t)
		guardtest.Run(t, guardtest.Config{New: func(t *testing.T) guard.Store {
			return newStore(t, rdb, redisstore.Prefix("app:"))
		}})
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		rdb := redistest.Cluster(t).Client(t)
		guardtest.Run(t, guardtest.Config{New: func(t *testing.T) guard.Store { return newStore(t, rdb) }})
	})
}

func TestVerbs(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	connect := func(t *testing.T) guard.Store { return newStore(t, s.Client(t)) }
	guardtest.Verbs(t, guardtest.Config{New: connect, Join: func(t *testing.T, _ guard.Store) guard.Store { return connect(t) }})
}

func TestFleet(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	guardtest.Fleet(t, 80*time.Millisecond, func(t *testing.T) guard.Store { return newStore(t, s.Client(t)) })
}
