package timing_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// redlockOn returns a Redlock without restart grace.
func redlockOn(t *testing.T, clients ...redis.UniversalClient) guard.Store {
	t.Helper()
	stores := make([]guard.Store, len(clients))
	for i, rdb := range clients {
		store, err := redisstore.New(rdb)
		require.NoError(t, err)
		stores[i] = guard.Stack(store, noGrace)
	}
	q, err := redlock.New(stores, redlock.NodeLimit(20*time.Second))
	require.NoError(t, err)
	return q
}

func diagnose(t *testing.T, q guard.Store) guard.Findings {
	t.Helper()
	return q.(guard.Checker).Diagnose(t.Context())
}

func TestCheckFindsOneServerUnderTwoAddresses(t *testing.T) {
	t.Parallel()
	ns := start(t, 2)
	q := redlockOn(t, ns[0].rdb, redistest.NewProxy(t, ns[0].Addr()).Client(t), ns[1].rdb)
	require.ErrorContains(t, diagnose(t, q).Err(), "nodes 1 and 2 share their keys")
	acquire(t, q, request("x")) // Acquiring has no such check.
}

func TestCheckAcceptsDatabasesOfOneServerAndAnUnreachableNode(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	database := func(n int) *redis.Client { return server.Client(t, func(o *redis.Options) { o.DB = n }) }
	require.NoError(t, diagnose(t, redlockOn(t, database(0), database(1), database(2))).Err())

	cutOff := redistest.NewProxy(t, server.Addr())
	cutOff.Stall()
	require.NoError(t, diagnose(t, redlockOn(t, database(0), database(1), cutOff.Client(t))).Err())
}

func TestARedlockOnOneClusterIsAdvisedToUseTheClusterAlone(t *testing.T) {
	t.Parallel()
	cluster := redistest.Cluster(t)
	err := diagnose(t, redlockOn(t, cluster.Client(t), cluster.Client(t), cluster.Client(t))).Err()
	assert.Regexp(t, "share their keys.*Cluster as one store without a Redlock", err)
	require.NotErrorIs(t, err, guard.ErrLost)

	q := redlockOn(t, cluster[0].Client(t), cluster[1].Client(t), cluster[2].Client(t))
	_, acquireErr := q.Acquire(t.Context(), request("x"))
	_, loadErr := q.(guard.Saver).Load(t.Context(), guard.Lease{Request: request("x")})
	for _, text := range []string{fmt.Sprint(acquireErr), fmt.Sprint(loadErr), fmt.Sprint(diagnose(t, q))} {
		assert.Contains(t, text, "Cluster as one store without a Redlock")
		assert.NotContains(t, text, "Cluster client")
	}
}
