package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/retry"
)

// embedding is a program's own type around a client.
type embedding struct{ redis.UniversalClient }

// restartPause asks for a new name, and returns for how long the store says that it refuses.
func restartPause(t *testing.T, s *redisstore.Store, ttl time.Duration) time.Duration {
	t.Helper()
	r := request(newOwner())
	r.TTL = ttl
	_, err := s.Acquire(t.Context(), r)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, "restarted without its append-only file")
	require.Regexp(t, `nothing is granted for \w+s more`, err.Error())
	require.False(t, retry.IsPermanent(err))
	var pause interface{ RetryAfter() time.Duration }
	require.ErrorAs(t, err, &pause)
	return pause.RetryAfter()
}

func TestARunningStorePausesAfterARestartWithoutData(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*redis.Client) *redisstore.Store{
		"default":    func(rdb *redis.Client) *redisstore.Store { return newStore(t, rdb) },
		"no waiting": func(rdb *redis.Client) *redisstore.Store { return newStore(t, rdb, redisstore.Replicas(0)) },
		"wrapper":    func(rdb *redis.Client) *redisstore.Store { return newStore(t, embedding{rdb}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			s := open(server.Client(t))
			acquire(t, s, request("before"))
			server.Kill()
			killed := time.Now()
			server.Restart()

			for ttl, want := range map[time.Duration]time.Duration{time.Second: 29 * time.Second, 5 * time.Minute: 5 * time.Minute} {
				left := restartPause(t, s, ttl)
				assert.LessOrEqual(t, left, want)
				assert.GreaterOrEqual(t, left+time.Since(killed), want)
			}
			redisstore.AgeFacts(s, 30*time.Second)
			acquire(t, s, request("after"))
			restartPause(t, s, 5*time.Minute)
		})
	}
}

func TestANewStoreCannotTellThatAServerWasRestarted(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	acquire(t, newStore(t, server.Client(t)), request("x"))
	server.Restart()
	acquire(t, newStore(t, server.Client(t)), request("x"))
}

func TestARestartWithAnAppendOnlyFileCausesNoPause(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendonly", "yes")
	s := newStore(t, server.Client(t))
	acquire(t, s, request("before"))
	server.Restart()
	acquire(t, s, request("after"))
}

func TestAServerThatHasLostItsAppendOnlyFileCausesThePause(t *testing.T) {
	t.Parallel()
	servers := redistest.Nodes(t, 2, "--appendonly", "yes")
	for range 3 {
		acquire(t, newStore(t, servers[0].Client(t)), request(newOwner()))
	}
	p := redistest.NewProxy(t, servers[0].Addr())
	s := newStore(t, p.Client(t))
	acquire(t, s, request("before"))
	p.Retarget(servers[1].Addr())
	p.Reset()
	restartPause(t, s, time.Second)
}

// A standby is only refused until the restart.
func TestAnyAnswerLetsAStoreRecognizeARestart(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	held := acquire(t, newStore(t, server.Client(t)), request("x"))
	standby, reader := newStore(t, server.Client(t), redisstore.Replicas(0)), newStore(t, server.Client(t))
	refused(t, standby, request("x"))
	_, err := reader.Load(t.Context(), held)
	require.NoError(t, err)
	server.Restart()
	restartPause(t, standby, time.Second)
	restartPause(t, reader, time.Second)
}

// From Redis 7.0 on, such a primary reports a former replication history, as a promoted replica does.
func TestAPrimaryThatLoadsAnOldSnapshotCausesThePause(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, "--save", "3600 1")
	replica := redistest.Replica(t, primary)
	s := newStore(t, primary.Client(t), redisstore.Replicas(0))
	admin := primary.Client(t)
	eventually(t, "the replica's copy is done, so that SAVE works", func() bool { return admin.Save(t.Context()).Err() == nil })
	acquire(t, s, request("forgotten"))
	replica.Kill()
	primary.Kill()
	primary.Restart()
	restartPause(t, s, time.Second)
}

func TestOnAClusterOnlyTheRestartedNodePauses(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t, "--cluster-require-full-coverage", "no")
	s := newStore(t, nodes.Client(t))
	require.NoError(t, s.Release(t.Context(), acquire(t, s, request("a"))))
	nodes.Of("a").Restart()
	eventually(t, "the node serves again, and the store pauses", func() bool {
		_, err := s.Acquire(t.Context(), request("a"))
		require.Error(t, err)
		return strings.Contains(err.Error(), "restarted")
	})
	acquire(t, s, request("b"))
}

// A Redlock sets Grace in its requests.
func TestTheRestartGraceReplacesThePause(t *testing.T) {
	t.Parallel()
	server := redistest.NodesWithClock(t, 1, 0)[0]
	s := newStore(t, server.Client(t))
	acquire(t, s, request("before"))
	server.Restart()
	restartPause(t, s, time.Second)

	server.SetClock(2 * time.Minute) // The grace goes by the server's clock, and the pause by the client's.
	restartPause(t, s, time.Second)
	r := request("x")
	r.Grace = true
	acquire(t, s, r)
}

func TestMaxTTLLowersTheShortestPause(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	s := newStore(t, server.Client(t), redisstore.MaxTTL(20*time.Second))
	acquire(t, s, request("before"))
	server.Restart()
	assert.LessOrEqual(t, restartPause(t, s, time.Second), 20*time.Second)
}
