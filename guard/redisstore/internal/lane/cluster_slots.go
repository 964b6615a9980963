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

const (
	reloadEvery = time.Second // This is short beside a failover, and spares the other nodes a reload for each failed request.

	// askSourceEvery keeps a map from a Sentinel younger than a minute. go-redis would then begin a reload of its own, which
	// nobody can end while it dials a lost Sentinel. All other reloads would wait for that one.
	askSourceEvery = 30 * time.Second
)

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

// noteOutcome is called after each request.
func (m *slotMap) noteOutcome(cluster *redis.ClusterClient, mayNeedAnotherNode bool) {
	switch {
	case mayNeedAnotherNode:
		m.refresh(cluster, reloadEvery)
	case cluster.Options().ClusterSlots != nil:
		m.refresh(cluster, askSourceEvery)
	}
}

// refresh begins a reload, unless one has begun within maxAge. It does not wait for that one, which may be asking the
// silent node.
func (m *slotMap) refresh(cluster *redis.ClusterClient, maxAge time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.reloaded) < maxAge {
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
// Sentinel, and stays with a silent one for 40 s. A slow function of the program merely gets two more calls.
func (m *slotMap) reloadFromSource(cluster *redis.ClusterClient) {
	defer storekit.Recover(Panicked, new(error))
	if m.asksSource.Swap(true) { // A second call could discard the Sentinel that the first has just found.
		return
	}
	defer m.asksSource.Store(false)

	o := cluster.Options()
	timeouts := &redis.Options{DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout}
	ctx, cancel := context.WithTimeout(untraced.Background, lookupLimit(timeouts))
	defer cancel()
	_ = storekit.Await(ctx, func() error { reloadSlots(ctx, cluster); return nil }) // ctx tells whether it was in time.
	if ctx.Err() == nil {
		return
	}
	_, _ = o.ClusterSlots(newLeavingContext(timeouts)) // It is meant to fail.
	reloadSlots(untraced.Background, cluster)          // The search for a Sentinel may take longer than any request.
}

// reloadSlots uses ForEachMaster, which loads the map first. Unlike ReloadState, it does so on the goroutine of its caller.
func reloadSlots(ctx context.Context, cluster *redis.ClusterClient) {
	_ = cluster.ForEachMaster(ctx, func(context.Context, *redis.Client) error { return nil }) // The next failure brings another reload.
}
