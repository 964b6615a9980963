package lane

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file reloads a Cluster client's map of slots while a node fails. By default go-redis does so only once a minute, or
// when a node redirects it. It uses one goroutine for that, which a silent node can hold up for 25 s.
//
// Source: clusterStateHolder in https://github.com/redis/go-redis/blob/v9.22.0/osscluster.go

// reloadEvery is short beside a failover, and spares the other nodes a reload for each failed request.
const reloadEvery = time.Second

// slotMap reloads the map of one Cluster client.
type slotMap struct {
	hook reloadHook

	asksSource atomic.Bool // A reload from the client's function ClusterSlots is under way.

	mu       sync.Mutex
	reloaded time.Time // The last reload began at this time.
}

var slotMaps perClient[redis.ClusterClient, *slotMap]

// slotMapOf sends nothing.
func slotMapOf(cluster *redis.ClusterClient) *slotMap {
	m, isNew := slotMaps.loadOrStore(cluster, new(slotMap))
	if isNew {
		m.hook.install(cluster)
	}
	return m
}

// refresh begins a reload, unless one has begun within reloadEvery. It does not wait for that one, which may be asking the
// silent node.
func (m *slotMap) refresh(cluster *redis.ClusterClient) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.reloaded) < reloadEvery {
		return
	}
	m.reloaded = time.Now()
	if cluster.Options().ClusterSlots != nil {
		go m.reloadFromSource(cluster)
	} else {
		go m.reloadFromNodes(cluster)
	}
}

func (m *slotMap) reloadFromNodes(cluster *redis.ClusterClient) {
	defer storekit.Recover(Panicked, new(error))
	ctx, cancel := context.WithTimeout(untraced.Background, answerWithin)
	defer cancel()
	defer m.hook.hurry(cluster)()
	reloadSlots(ctx, cluster)
}

// reloadFromSource is for a client that gets its map from a function. That of [redis.NewFailoverClusterClient] asks a
// Sentinel, and stays with a silent one for 40 s. A function of the program merely sees a call whose context has ended.
func (m *slotMap) reloadFromSource(cluster *redis.ClusterClient) {
	defer storekit.Recover(Panicked, new(error))
	if m.asksSource.Swap(true) { // A second call could discard the Sentinel that the first has just found.
		return
	}
	defer m.asksSource.Store(false)

	o := cluster.Options()
	timeouts := &redis.Options{DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout}
	leave := time.AfterFunc(lookupLimit(timeouts), func() { // The reload then goes on to another Sentinel.
		defer storekit.Recover(Panicked, new(error))
		_, _ = o.ClusterSlots(newLeavingContext(timeouts)) // It is meant to fail.
	})
	defer leave.Stop()
	reloadSlots(untraced.Background, cluster) // go-redis would discard the new Sentinel if a deadline passed during its search.
}

// reloadSlots uses ForEachMaster, which loads the map first. Unlike ReloadState, it does so on the goroutine of its caller.
func reloadSlots(ctx context.Context, cluster *redis.ClusterClient) {
	_ = cluster.ForEachMaster(ctx, func(context.Context, *redis.Client) error { return nil }) // The next failure brings another reload.
}
