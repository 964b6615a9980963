package moving_test

import (
	"context"
	"errors"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/examples/moving"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const (
	replicas       = 4
	workers        = 4 // in each replica
	accounts       = 2
	updatesPerStep = 20          // Each replica makes this many between two steps of a deploy.
	deadlockAfter  = time.Minute // It is shorter than the TTLs, so no expiry can end a deadlock.
	fleetTTL       = 5 * time.Minute
)

// release says which locks a replica takes.
type release string

const (
	oldOnly      release = "the old lock"
	bothLocks    release = "both locks"
	holdfastOnly release = "holdfast"
)

// fleet adds to balances in Redis by reading and writing them, which loses updates without a lock.
type fleet struct {
	t         *testing.T
	server    *redistest.Server
	peer      peer
	replicas  []*replica
	confirmed atomic.Int64 // updates that have returned nil
}

type replica struct {
	release release
	rdb     *redis.Client
	locks   *guard.Guard
	updates atomic.Int64
	stop    func() // It lets the running updates finish.
}

// startFleet runs one release on all replicas.
func startFleet(t *testing.T, p peer, first release) *fleet {
	f := &fleet{t: t, server: redistest.Start(t), peer: p}
	for range replicas {
		f.replicas = append(f.replicas, f.start(first))
	}
	f.awaitProgress()
	return f
}

func (f *fleet) start(rel release) *replica {
	r := &replica{release: rel, rdb: f.server.Client(f.t)}
	r.locks = newGuard(f.t, r.rdb, guard.TTL(fleetTTL))
	var stopping atomic.Bool
	var running sync.WaitGroup
	for worker := range workers {
		running.Go(func() {
			for i := worker; !stopping.Load(); i++ {
				if !assert.NoError(f.t, f.update(r, strconv.Itoa(i%accounts)), "a replica with %s", rel) {
					return
				}
				f.confirmed.Add(1)
				r.updates.Add(1)
			}
		})
	}
	r.stop = sync.OnceFunc(func() {
		stopping.Store(true)
		running.Wait()
		assert.NoError(f.t, r.locks.Close(context.Background()))
	})
	f.t.Cleanup(r.stop)
	return r
}

func (f *fleet) update(r *replica, account string) error {
	ctx, cancel := context.WithTimeout(context.Background(), deadlockAfter)
	defer cancel()
	addOne := func(ctx context.Context) error {
		balance, err := r.rdb.Get(ctx, "balance:"+account).Int64()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		time.Sleep(time.Millisecond) // This is the work.
		return r.rdb.Set(ctx, "balance:"+account, balance+1, 0).Err()
	}
	name := r.locks.Name("account", account)
	old := oldConfig{key: "account:" + account, ttl: fleetTTL, tries: math.MaxInt}
	switch r.release {
	case oldOnly:
		return f.peer.alone(ctx, r.rdb, old, addOne)
	case bothLocks:
		return moving.Do(ctx, name, f.peer.oldLock(r.rdb, old), addOne)
	default:
		return guard.Do(ctx, name, addOne)
	}
}

// deploy replaces one replica after the other. Each new one starts before its predecessor stops.
func (f *fleet) deploy(next release) {
	for i, previous := range f.replicas {
		f.replicas[i] = f.start(next)
		previous.stop()
		f.awaitProgress()
	}
}

// awaitProgress fails if any replica is deadlocked or starved in the present mix of releases.
func (f *fleet) awaitProgress() {
	goals := map[*replica]int64{}
	for _, r := range f.replicas {
		goals[r] = r.updates.Load() + updatesPerStep
	}
	for r, goal := range goals {
		reached := func() bool { return r.updates.Load() >= goal }
		require.Eventually(f.t, reached, deadlockAfter, time.Millisecond, "a replica with %s makes no progress", r.release)
	}
}

// lostUpdates stops the fleet, and returns how many confirmed updates are missing from the balances.
func (f *fleet) lostUpdates() int64 {
	for _, r := range f.replicas {
		r.stop()
	}
	rdb, lost := f.server.Client(f.t), f.confirmed.Load()
	for account := range accounts {
		balance, err := rdb.Get(f.t.Context(), "balance:"+strconv.Itoa(account)).Int64()
		require.NoError(f.t, err)
		lost -= balance
	}
	f.t.Logf("%d of %d updates were lost", lost, f.confirmed.Load())
	return lost
}

func TestAFleetRollsToHoldfastAndBackWithoutLosingAnUpdate(t *testing.T) {
	forEachPeer(t, func(t *testing.T, p peer) {
		f := startFleet(t, p, oldOnly)
		for _, next := range []release{bothLocks, holdfastOnly, bothLocks, oldOnly} {
			f.deploy(next)
		}
		assert.Zero(t, f.lostUpdates())
	})
}

func TestAFleetThatSkipsTheMiddleReleaseLosesUpdates(t *testing.T) {
	forEachPeer(t, func(t *testing.T, p peer) {
		for _, roll := range [][2]release{{oldOnly, holdfastOnly}, {holdfastOnly, oldOnly}} {
			t.Run("from "+string(roll[0]), func(t *testing.T) {
				f := startFleet(t, p, roll[0])
				f.deploy(roll[1])
				assert.Positive(t, f.lostUpdates())
			})
		}
	})
}
