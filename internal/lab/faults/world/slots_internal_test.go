package world

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// In a new Cluster, server 2 owns the slot of lockKey.
const (
	lockName  = "a"
	lockKey   = "lock:{a}"
	lockSlot  = 15495
	lockOwner = 2
)

// openCluster starts a Cluster that has one key.
func openCluster(t *testing.T) *World {
	t.Helper()
	w := Anything(true, false, false).Open(t)
	w.Names = []string{lockName}
	require.NoError(t, w.do(lockOwner, "SET", lockKey, "held"))
	return w
}

// Each case is a state that a migration beside a failover can leave behind.
func TestHealLeavesASlotWithTheMasterThatHasItsKeys(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(*testing.T, *World){
		"only the owner has forgotten the slot": func(t *testing.T, w *World) {
			require.NoError(t, w.do(lockOwner, "CLUSTER", "DELSLOTS", lockSlot))
		},
		"two masters each believe that the other owns it": func(t *testing.T, w *World) {
			require.NoError(t, w.do(lockOwner, "CLUSTER", "DELSLOTS", lockSlot))
			require.NoError(t, w.do(lockOwner, "CLUSTER", "SETSLOT", lockSlot, "NODE", w.says(0, "CLUSTER", "MYID")))
		},
		"every node has forgotten it": func(t *testing.T, w *World) {
			for _, i := range []int{lockOwner, 0, 1, 3, 4, 5} {
				require.NoError(t, w.do(i, "CLUSTER", "DELSLOTS", lockSlot))
			}
		},
		"a migration was begun and not finished": func(t *testing.T, w *World) {
			require.NoError(t, w.do(0, "CLUSTER", "SETSLOT", lockSlot, "IMPORTING", w.says(lockOwner, "CLUSTER", "MYID")))
			require.NoError(t, w.do(lockOwner, "CLUSTER", "SETSLOT", lockSlot, "MIGRATING", w.says(0, "CLUSTER", "MYID")))
		},
		"another master has not heard of the owner yet": func(t *testing.T, w *World) {
			require.NoError(t, w.do(0, "CLUSTER", "DELSLOTS", lockSlot))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := openCluster(t)
			damage(t, w)

			require.NoError(t, w.Heal())

			assert.Equal(t, "held", w.says(lockOwner, "GET", lockKey))
			for i, s := range w.Servers {
				if i != lockOwner {
					err := s.Client(t).Get(t.Context(), lockKey).Err()
					assert.ErrorContains(t, err, "MOVED 15495 "+w.Servers[lockOwner].Addr(), "server %d", i)
				}
			}
		})
	}
}

// A replica takes over only the slots that it knows its master to have. The old
// master would keep the others, and never become a replica.
func TestAFailoverWaitsUntilTheReplicaKnowsTheSlotsOfItsMaster(t *testing.T) {
	t.Parallel()
	w := openCluster(t)
	w.turn = lockOwner - 1
	require.NoError(t, w.do(lockOwner+shards, "CLUSTER", "DELSLOTS", lockSlot))

	_, err := w.Server(rand.New(rand.NewPCG(1, 1)), ClusterKill)

	require.NoError(t, err)
	assert.NoError(t, w.do(lockOwner+shards, "SET", lockKey, "next"))
}

func TestAMigrationWaitsUntilEveryMasterKnowsTheOwner(t *testing.T) {
	t.Parallel()
	w := openCluster(t)
	require.NoError(t, w.do(0, "CLUSTER", "DELSLOTS", lockSlot))

	did, err := w.Server(rand.New(rand.NewPCG(1, 1)), Migrate)

	require.NoError(t, err)
	assert.Contains(t, did, "slot 15495 from server 2 to")
	require.NoError(t, w.Heal())
	assert.Equal(t, "held", w.masters.Client(t).Get(t.Context(), lockKey).Val())
}
