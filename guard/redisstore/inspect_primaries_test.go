package redisstore_test

import (
	"context"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Redis 7.0 goes on reporting the dead node as the primary of a shard without slots.
func TestListAndCheckWorkWhileAFormerPrimaryIsDown(t *testing.T) {
	t.Parallel()
	primaries, replicas := redistest.ClusterWithReplicas(t)
	primaries[0].Kill()
	require.NoError(t, replicas[0].Client(t).Do(t.Context(), "CLUSTER", "FAILOVER", "TAKEOVER").Err())
	living := redistest.Masters{replicas[0], primaries[1], primaries[2]}
	for _, node := range append(living, replicas[1:]...) {
		rdb := node.Client(t)
		eventually(t, "every node knows the new primary", func() bool { return primaryOfFirstSlot(t, rdb) == replicas[0].Addr() })
	}

	s := newStore(t, living.Client(t))
	acquire(t, s, request("x"))
	assert.Equal(t, []string{"x"}, names(t, s))
	assert.NoError(t, s.Check(t.Context()))
}

// Without a successor its names would be missing in silence.
func TestListFailsWhileAPrimaryWithSlotsIsDown(t *testing.T) {
	t.Parallel()
	primaries := redistest.Cluster(t, "--cluster-node-timeout", "500", "--cluster-require-full-coverage", "no")
	primaries[0].Kill()
	for _, node := range primaries[1:] {
		rdb := node.Client(t)
		eventually(t, "every node knows of the failure", func() bool {
			return strings.Contains(rdb.ClusterNodes(t.Context()).Val(), "master,fail ")
		})
	}
	s := newStore(t, primaries[1:].Client(t))
	assert.ErrorIs(t, s.List(t.Context(), func(guard.State) bool { return true }), guard.ErrUnavailable)
}

func primaryOfFirstSlot(t *testing.T, node *redis.Client) string {
	t.Helper()
	ranges, err := node.ClusterSlots(t.Context()).Result() //nolint:staticcheck // Redis 6.2 has no CLUSTER SHARDS.
	require.NoError(t, err)
	for _, r := range ranges {
		if r.Start == 0 {
			return r.Nodes[0].Addr
		}
	}
	return ""
}

func TestListFindsANameOnAPrimaryWithOneSlot(t *testing.T) {
	t.Parallel()
	const name, slot = "109757", 1469 // No smaller number has this slot, and each other slot has a smaller one.
	small, large := redistest.Start(t), redistest.Start(t)
	rdb := redis.NewClusterClient(&redis.ClusterOptions{ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
		return []redis.ClusterSlot{
			{End: slot - 1, Nodes: []redis.ClusterNode{{Addr: large.Addr()}}},
			{Start: slot, End: slot, Nodes: []redis.ClusterNode{{Addr: small.Addr()}}},
			{Start: slot + 1, End: 16383, Nodes: []redis.ClusterNode{{Addr: large.Addr()}}},
		}, nil
	}})
	defer rdb.Close()
	s := newStore(t, rdb)
	acquire(t, s, request(name))
	require.Contains(t, small.Keys(""), leaseKey(name))
	assert.Equal(t, []string{name}, names(t, s))
}
