package redisstore

import (
	"context"
	"sync"

	"github.com/redis/go-redis/v9"
)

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

// slotOwners returns the primaries that have slots, dead or alive. If in doubt, it returns all primaries.
//
// go-redis goes by CLUSTER SHARDS, in which a dead primary can lack slots for two reasons: Redis 7.0 keeps one that was
// replaced, and Redis 8.8 omits the slots of one that was not. CLUSTER SLOTS tells them apart.
func slotOwners(ctx context.Context, cluster *redis.ClusterClient) ([]*redis.Client, error) {
	all, err := allPrimaries(ctx, cluster)
	if hasOwnMap := cluster.Options().ClusterSlots != nil; err != nil || hasOwnMap {
		return all, err
	}
	ownsSlots := ownerAddresses(ctx, cluster)
	var owners []*redis.Client
	for _, node := range all {
		if ownsSlots[node.Options().NodeAddress] {
			owners = append(owners, node)
		}
	}
	if foundEach := len(owners) > 0 && len(owners) == len(ownsSlots); !foundEach {
		return all, nil
	}
	return owners, nil
}

// ownerAddresses is empty if it gets no answer. It asks the owner of a key, since the client might pick the dead node.
func ownerAddresses(ctx context.Context, cluster *redis.ClusterClient) map[string]bool {
	node, err := cluster.MasterForKey(ctx, "any")
	if err != nil {
		return nil
	}
	addresses := map[string]bool{}
	for _, slots := range node.ClusterSlots(ctx).Val() { //nolint:staticcheck // Its successor lacks the fact.
		if len(slots.Nodes) > 0 {
			addresses[slots.Nodes[0].Addr] = true
		}
	}
	return addresses
}

// allPrimaries reloads the client's map of slots first.
func allPrimaries(ctx context.Context, cluster *redis.ClusterClient) (nodes []*redis.Client, err error) {
	var mu sync.Mutex // go-redis calls for all nodes at once.
	err = cluster.ForEachMaster(ctx, func(_ context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		nodes = append(nodes, node)
		return nil
	})
	return nodes, err
}
