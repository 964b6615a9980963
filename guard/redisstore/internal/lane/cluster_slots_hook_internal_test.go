package lane

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// askNode sends CLUSTER SHARDS through h to a node that needs this long, and returns how long its caller has waited.
func askNode(t *testing.T, h *reloadHook, needs time.Duration) (time.Duration, error) {
	t.Helper()
	shards := []redis.ClusterShard{{Slots: []redis.SlotRange{{End: 16383}}}}
	node := h.ProcessHook(func(ctx context.Context, cmd redis.Cmder) error {
		cmd.(*redis.ClusterShardsCmd).SetVal(shards)
		return sleep(ctx, needs)
	})
	began, cmd := time.Now(), redis.NewClusterShardsCmd(t.Context(), "cluster", "shards")
	err := node(t.Context(), cmd)
	if err == nil {
		assert.Equal(t, shards, cmd.Val())
	}
	return time.Since(began), err
}

func hurriedHook() *reloadHook {
	h := new(reloadHook)
	h.waiting.Add(1)
	return h
}

func TestTheQuestionForTheShardsHasNoLimitWhileNoStoreWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := askNode(t, new(reloadHook), time.Minute)
		assert.NoError(t, err)
	})
}

func TestAReloadGoesPastASilentNodeAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		took, err := askNode(t, hurriedHook(), time.Minute)
		assert.Equal(t, time.Second, took)
		assert.ErrorAs(t, err, new(net.Error), "go-redis would ask the same node again")
	})
}

func TestAReloadThatAlreadyHangsGoesOnOnceAStoreWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := new(reloadHook)
		time.AfterFunc(3*time.Second-1, func() { h.waiting.Add(1) })
		took, err := askNode(t, h, time.Minute)
		assert.Equal(t, 3*time.Second, took)
		assert.ErrorIs(t, err, errSkipped)
	})
}

func TestASlowClusterStillReloadsItsSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hurriedHook()
		_, err := askNode(t, h, 1500*ms)
		require.ErrorIs(t, err, errSkipped)
		_, err = askNode(t, h, 1500*ms)
		assert.NoError(t, err, "the late answer of the first node has come meanwhile")
	})
}

func TestANodeThatWakesUpDoesNotSlowTheNextReloadDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hurriedHook()
		_, err := askNode(t, h, 20*time.Second)
		require.ErrorIs(t, err, errSkipped)
		_, err = askNode(t, h, 0)
		require.NoError(t, err)

		time.Sleep(30 * time.Second)
		took, _ := askNode(t, h, time.Minute)
		assert.Equal(t, time.Second, took)
	})
}

func TestTheFirstLoadOfTheSlotsIsNotHurried(t *testing.T) {
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:0"}})
	defer cluster.Close()
	h := new(reloadHook)
	defer h.hurry(cluster)()
	assert.Zero(t, h.waiting.Load())
}
