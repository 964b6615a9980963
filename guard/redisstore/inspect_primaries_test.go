package redisstore_test

import (
	"context"
	"fmt"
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

func TestListAsksEveryPrimaryIfTheOwnersOfSlotsAreInDoubt(t *testing.T) {
	t.Parallel()
	primaries := redistest.Cluster(t)
	writer := newStore(t, primaries.Client(t))
	var want []string
	for i := range 30 {
		want = append(want, fmt.Sprintf("%02d", i))
		acquire(t, writer, request(want[i]))
	}
	for name, owners := range map[string][]string{
		"no answer":          nil,
		"an unknown address": {primaries[0].Addr(), primaries[1].Addr(), "elsewhere:6379"},
	} {
		rdb := primaries.Client(t)
		rdb.OnNewNode(func(node *redis.Client) { node.AddHook(claimedOwners(owners)) })
		assert.Equal(t, want, names(t, newStore(t, rdb)), name)
	}
}

// claimedOwners is a hook that answers CLUSTER SLOTS with these addresses, or with an error if there are none.
type claimedOwners []string

func (claimedOwners) DialHook(next redis.DialHook) redis.DialHook { return next }

func (claimedOwners) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (owners claimedOwners) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		question, is := cmd.(*redis.ClusterSlotsCmd)
		if !is {
			return next(ctx, cmd)
		}
		if len(owners) == 0 {
			return assert.AnError
		}
		for _, address := range owners {
			question.SetVal(append(question.Val(), redis.ClusterSlot{Nodes: []redis.ClusterNode{{Addr: address}}}))
		}
		return nil
	}
}
