package lane

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
)

// clusterWithSource returns a client whose function ClusterSlots first calls source.
func clusterWithSource(t *testing.T, source func(context.Context) error) *redis.ClusterClient {
	t.Helper()
	cluster := redis.NewClusterClient(&redis.ClusterOptions{ClusterSlots: func(ctx context.Context) ([]redis.ClusterSlot, error) {
		return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: "127.0.0.1:0"}}}}, source(ctx)
	}})
	t.Cleanup(func() { _ = cluster.Close() })
	return cluster
}

// go-redis would begin a reload of its own after a minute.
func TestRenewalsKeepAMapFromASentinelYoung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked []time.Duration
		began := time.Now()
		cluster := clusterWithSource(t, func(context.Context) error { asked = append(asked, time.Since(began)); return nil })
		m := slotMapOf(cluster)
		for range 7 {
			m.noteOutcome(cluster, false)
			time.Sleep(10 * time.Second)
			synctest.Wait()
		}
		assert.Equal(t, []time.Duration{0, 30 * time.Second, time.Minute}, asked)
	})
}

// Leaving a Sentinel does not end a dial to it.
func TestAReloadThatDialsALostSentinelIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ends sync.Map
		cluster := clusterWithSource(t, func(ctx context.Context) error {
			if ctx.Done() != nil {
				<-ctx.Done()
			}
			ends.Store(ctx.Err(), nil)
			return ctx.Err()
		})
		began := time.Now()
		slotMapOf(cluster).reloadFromSource(cluster)
		assert.Equal(t, 4500*ms, time.Since(began))
		_, hasLeft := ends.Load(errSilentSentinel)
		assert.True(t, hasLeft, "the Sentinel is left")
		_, hasLoaded := ends.Load(nil)
		assert.True(t, hasLoaded, "another reload follows")
	})
}
