package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
)

// shards is how many masters a Cluster has; server i+shards starts as the replica
// of server i.
const shards = 3

// isMaster asks server i what it is.
func (w *World) isMaster(i int) bool {
	return strings.HasPrefix(w.says(i, "ROLE"), "[master ")
}

// shard returns master and replica.
func (w *World) shard(n int) (master, replica int) {
	if w.isMaster(n) {
		return n, n + shards
	}
	return n + shards, n
}

// shardFailOver makes a replica a master. It takes one shard after the other:
// masters vote about one again only after twice the node timeout.
func (w *World) shardFailOver(kill bool) (string, error) {
	if _, err := w.agree(); err != nil {
		return "", err
	}
	w.turn++
	old, next := w.shard(w.turn % shards)
	how := []any{"CLUSTER", "FAILOVER"}
	if kill {
		w.Servers[old].Kill()
		how = append(how, "TAKEOVER")
	}
	var err error
	for range 3 { // Redis gives one up after 5 s
		if err = w.do(next, how...); err == nil {
			err = w.awaitFor(settle/5, next, "ROLE", "master")
		}
		if err == nil {
			break
		}
	}
	if kill {
		w.Servers[old].Restart()
	}
	did := fmt.Sprintf("from server %d to %d", old, next)
	switch {
	case err != nil:
	case kill:
		err = w.await(old, "INFO", follows)
	default:
		var back bool
		if back, err = w.settled(old, next); back {
			did += ", and back"
		}
	}
	return did, err
}

// follows is what a replica says of itself when it is in step.
const follows = "master_link_status:up"

// settled waits until one server of a shard follows the other after a manual
// failover, and reports whether it is the one that was to be the master: a replica
// that won an election some seconds ago takes those votes for the ones of its next
// manual failover (Redis 7.0), is master for a moment, and is put back by the
// others for its old epoch.
func (w *World) settled(old, next int) (back bool, err error) {
	for end := time.Now().Add(settle); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, i := range []int{old, next} {
			if strings.Contains(w.says(i, "INFO"), follows) {
				return i == next, nil
			}
		}
	}
	return false, fmt.Errorf("world: neither server %d nor %d follows the other within %v", old, next, settle)
}

// migrate moves the slot of a name, with all its keys, to another master.
func (w *World) migrate(r *rand.Rand) (string, error) {
	name := draw.Pick(r, w.Names...)
	masters, err := w.agree()
	if err != nil {
		return "", err
	}
	slot, err := strconv.Atoi(w.says(0, "CLUSTER", "KEYSLOT", "lock:{"+name+"}"))
	if err != nil {
		return "", fmt.Errorf("world: the slot of %s: %w", name, err)
	}
	from := masters[masters.owner(slot)]
	to := draw.Pick(r, masters...)
	for to.id == from.id {
		to = draw.Pick(r, masters...)
	}
	err = w.do(to.server, "CLUSTER", "SETSLOT", slot, "IMPORTING", from.id)
	if err == nil {
		err = w.do(from.server, "CLUSTER", "SETSLOT", slot, "MIGRATING", to.id)
	}
	if err == nil {
		time.Sleep(draw.Between(r, 0, w.TTL/4)) // clients are sent back and forth meanwhile
		err = w.carry(from.server, to.server, slot)
	}
	for _, m := range append(slotMap{to, from}, masters...) {
		if err == nil {
			err = w.do(m.server, "CLUSTER", "SETSLOT", slot, "NODE", to.id)
		}
	}
	return fmt.Sprintf("slot %d from server %d to %d", slot, from.server, to.server), err
}

// carry moves all keys of a slot.
func (w *World) carry(from, to, slot int) error {
	return w.admin(from, func(ctx context.Context, c *redis.Client) error {
		for {
			keys, err := c.ClusterGetKeysInSlot(ctx, slot, 100).Result()
			if err != nil || len(keys) == 0 {
				return err
			}
			args := []any{"MIGRATE", "127.0.0.1", w.Servers[to].Port(), "", 0, 5000, "KEYS"}
			for _, k := range keys {
				args = append(args, k)
			}
			if err := c.Do(ctx, args...).Err(); err != nil && !strings.Contains(err.Error(), "NOKEY") {
				return err
			}
		}
	})
}
