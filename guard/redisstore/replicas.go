package redisstore

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
	"github.com/holdfast-go/holdfast/internal/advice"
)

const (
	// Redis may add 100 ms to the time-out of WAIT, and a call that does not wait must learn the
	// cause within its one second even if it needs two requests.
	defaultReplicaTimeout = 300 * time.Millisecond
	// The other half of a call's time is left for the queue and the network.
	maxReplicaTimeout = storekit.CallLimit / 2
)

// Replicas makes a grant, a renewal, a cool-down and a saved or remembered value count only once n
// replicas have them, so that a failover cannot lose them. Without the option the store waits for the
// replicas that the primary has, and gives a missing one up. With the option it gives none up, and
// Replicas(0) waits for none.
//
// Any other n must be the number of all replicas of the primary, on a Cluster those of one shard. WAIT counts any
// replica, even one that is never promoted, so with a smaller n the new primary may lack a lock. [Store.Check] fails
// unless exactly n are connected. Every program that takes the locks needs the option.
//
// If the replicas do not confirm within the [ReplicaTimeout], the request fails with
// [guard.ErrUnavailable], and the Guard undoes the grant when it stops asking. So nothing is
// granted or renewed while fewer than n replicas are up, which is also the case after a failover
// until the old primary has come back as a replica. A lock outlasts such a pause if its TTL is
// more than twice as long.
//
// A store completes roughly a hundred grants per round trip to the replicas. Keep the TTL above three times that
// round trip. A release without a cool-down waits for no replica, so if a failover loses it, the name stays taken
// until its lease expires.
//
// The client must be a *redis.Client, Sentinel's included, or a *redis.ClusterClient. On a Cluster
// the store then uses the clients of the nodes, so add hooks with OnNewNode.
//
// # The pause after a failover
//
// Here restart is the time until the old primary runs again. Sync is repl-diskless-sync-delay, 5 s by default, plus the
// transfer of the data, plus up to a second. Sentinel takes 8 to 18 s to turn the old primary into a replica. An election
// that has to be repeated adds to the pause.
//
//   - After a crash behind Sentinel, take the longer of restart and down-after-milliseconds + 2 s. Add 8 to 18 s, and sync.
//   - After SENTINEL FAILOVER, it is 8 to 18 s plus sync.
//   - After a crash on a Cluster, take the longer of restart and 1.5 × cluster-node-timeout + 1 s. Add sync.
//   - After CLUSTER FAILOVER, there is almost none.
//
// Source: WAIT, https://redis.io/docs/latest/commands/wait/
func Replicas(n int) Option {
	return option(func(e *engine) error {
		if n < 0 {
			return fmt.Errorf("%w: %s: want 0 or more", guard.ErrInvalid, advice.Setting("Replicas", n))
		}
		e.replicas, e.findsReplicas = n, false
		return nil
	})
}

// ReplicaTimeout sets how long the replicas have to confirm a request: 1 ms to 5 s in whole
// milliseconds. The default is 300 ms, or half the client's ReadTimeout if that is less. [New]
// refuses more than half the ReadTimeout, and the option together with Replicas(0).
//
// The wait never extends a lease, which counts from before its request. A confirmation that takes
// more than a third of the TTL can therefore come too late for a holder. A call that does not wait
// still ends after a second, and its error may then not name the replicas.
func ReplicaTimeout(d time.Duration) Option {
	return option(func(e *engine) error {
		if d < time.Millisecond || d > maxReplicaTimeout || d%time.Millisecond != 0 {
			return fmt.Errorf("%w: %s: want 1ms to %v in whole milliseconds", guard.ErrInvalid, advice.Setting("ReplicaTimeout", d), maxReplicaTimeout)
		}
		e.replicaTimeout = d
		return nil
	})
}

// awaitReplicas gives the lanes the time-out of WAIT.
func (e *engine) awaitReplicas() error {
	var readTimeout time.Duration
	switch c := e.rdb.(type) {
	case *redis.Client:
		readTimeout = c.Options().ReadTimeout
	case *redis.ClusterClient:
		readTimeout = c.Options().ReadTimeout
	default:
		if e.replicas > 0 {
			return fmt.Errorf("%w: Replicas: a %T may send WAIT to another server; use a *redis.Client or a *redis.ClusterClient", guard.ErrInvalid, c)
		}
	}
	limit := cmp.Or(e.replicaTimeout, defaultReplicaTimeout)
	if readTimeout > 0 {
		if e.replicaTimeout > readTimeout/2 {
			return fmt.Errorf("%w: %s: want at most half the client's %s of %v",
				guard.ErrInvalid, advice.Setting("ReplicaTimeout", limit), advice.Name("ReadTimeout"), readTimeout)
		}
		limit = max(min(limit, readTimeout/2), time.Millisecond) // WAIT takes 0 for no limit.
	}
	e.lanes.AwaitReplicas(e.replicas > 0, limit)
	return nil
}

// writingVariants maps scripts to their variants that end with confirm.lua. The others write whenever they grant or renew.
var writingVariants = map[*lane.Script]*lane.Script{
	acquireOrQueueScript:   withConfirm(acquireOrQueueScript, "KEYS[1]"),
	releaseAndNotifyScript: withConfirm(releaseAndNotifyScript, "KEYS[1]"),
	saveScript:             withConfirm(saveScript, "KEYS[1]"),
	barrierScript:          withConfirm(barrierScript, "KEYS[1]"),
	loadScript:             withConfirm(loadScript, "KEYS[2]"), // A reader leaves the lease alone.
}

func withConfirm(s *lane.Script, key string) *lane.Script {
	return s.Wrap("local function run()\n", "end\n"+strings.ReplaceAll(lua("confirm"), "KEYS[1]", key))
}

// confirmed returns a request for name whose answer the replicas have to confirm, if there are any.
func (e *engine) confirmed(s *lane.Script, name string) *lane.Request {
	replicas := e.replicas
	if e.findsReplicas {
		replicas = e.serverOf(name).known().replicas.awaited
	}
	if replicas > 0 {
		s = cmp.Or(writingVariants[s], s)
	}
	q := e.lanes.Get(s)
	q.Durable, q.Replicas = true, replicas
	return q
}

// needsReplicas reports whether a caller would rely on the data behind an answer. A holder learns
// of its loss in any case, but a repeated release gets O for the cool-down that it has stored.
func (a answer) needsReplicas(renewal bool) bool {
	return a.kind == 'G' || !renewal && strings.IndexByte("HVWDO", a.kind) >= 0
}
