package redisstore

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/redis/go-redis/v9"
)

// keysForAllSlots is how many numbers, counted from 0, it takes until each slot of a Cluster has one as a key.
const keysForAllSlots = 109_758

// primaries returns a client for each server that has keys.
func (e *engine) primaries(ctx context.Context) (servers []redis.UniversalClient, err error) {
	cluster, is := e.rdb.(*redis.ClusterClient)
	if !is {
		return []redis.UniversalClient{e.rdb}, nil
	}
	owners, err := slotOwners(ctx, cluster)
	for _, owner := range owners {
		servers = append(servers, owner)
	}
	return servers, err
}

// slotOwners returns the primaries that have slots. After a failover, Redis 7.0 goes on reporting the dead node as a
// primary without any. go-redis shows its map of slots only key by key, which takes no request.
func slotOwners(ctx context.Context, cluster *redis.ClusterClient) ([]*redis.Client, error) {
	unseen, err := reportedPrimaries(ctx, cluster)
	if err != nil {
		return nil, err
	}
	owners := map[*redis.Client]struct{}{}
	for key := 0; key < keysForAllSlots && len(unseen) > 0; key++ {
		owner, err := cluster.MasterForKey(ctx, strconv.Itoa(key))
		if err != nil { // An owner is down. It may be any of the rest, and a request to it will say so.
			maps.Copy(owners, unseen)
			break
		}
		owners[owner] = struct{}{}
		delete(unseen, owner)
	}
	return slices.Collect(maps.Keys(owners)), nil
}

// reportedPrimaries reloads the map of slots first.
func reportedPrimaries(ctx context.Context, cluster *redis.ClusterClient) (map[*redis.Client]struct{}, error) {
	var mu sync.Mutex // go-redis calls for all nodes at once.
	nodes := map[*redis.Client]struct{}{}
	err := cluster.ForEachMaster(ctx, func(_ context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		nodes[node] = struct{}{}
		return nil
	})
	return nodes, err
}
