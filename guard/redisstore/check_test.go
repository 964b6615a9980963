package redisstore_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func warnings(found guard.Findings) (topics []string) {
	for _, f := range found {
		if f.Advice != "" && f.Topic != "clock" {
			topics = append(topics, f.Topic)
		}
	}
	return topics
}

func TestChecksMayRunConcurrently(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendonly", "yes")
	var s guard.Checker = newStore(t, server.Client(t))
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() { assert.NoError(t, s.Check(t.Context())) })
	}
	all.Wait()
	assert.Empty(t, warnings(s.Diagnose(t.Context())))
	assert.Equal(t, server.Addr(), s.Address())
	nothingLeft(t, server, "")
}

func TestCheckFindsMissingRights(t *testing.T) {
	t.Parallel()
	_, admin, rdb := user(t, documentedRights(t, "")...)
	for command, fatal := range map[string]bool{
		"zadd": true, "hset": true, "zrem": true, "setrange": true,
		"info": false, "zcount": false, "subscribe": false,
	} {
		require.NoError(t, admin.ACLSetUser(t.Context(), "app", append(documentedRights(t, ""), "-"+command)...).Err())
		s := newStore(t, rdb)
		require.Equal(t, fatal, s.Check(t.Context()) != nil, command)
		eventually(t, "a warning about "+command, func() bool { return fatal || warnings(s.Diagnose(t.Context()))[0] == "rights" })
	}
}

func TestCheckComparesReplicasWithTheOption(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	rdb := primary.Client(t)
	assert.Equal(t, []string{"persistence", "replicas"}, warnings(newStore(t, rdb, redisstore.Replicas(0)).Diagnose(t.Context())))
	found := replicated(t, rdb).Diagnose(t.Context())
	require.NoError(t, found.Err())
	assert.Equal(t, []string{"persistence"}, warnings(found))
	require.ErrorContains(t, newStore(t, rdb, redisstore.Replicas(2)).Check(t.Context()), "1 connected, 2 must confirm")
}

func TestCheckEndsWithItsContextWhileInfoHangs(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	held, s := p.HoldReply(redistest.Match{Command: "INFO"}), newStore(t, p.Client(t))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Check(ctx) }()
	held.Wait(t, 1)
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
}

// WAIT counts a replica that is never promoted, so the one that is promoted may lack a confirmed lock.
func TestCheckFailsWithMoreReplicasThanTheOptionCounts(t *testing.T) {
	t.Parallel()
	const tooMany = "too many replicas: 2 connected, 1 must confirm"
	t.Run("server and Sentinel", func(t *testing.T) {
		t.Parallel()
		w := redistest.Sentinel(t, 1, 60_000)
		redistest.Replica(t, w.Servers[0], "--replica-priority", "0")
		for _, rdb := range []*redis.Client{w.Servers[0].Client(t), w.Client(t)} {
			found := replicated(t, rdb).Diagnose(t.Context())
			require.ErrorIs(t, found.Err(), guard.ErrUnavailable)
			require.ErrorContains(t, found.Err(), tooMany)
			assert.Equal(t, "use redisstore.Replicas(2), or a failover can let a second holder in", found[len(found)-1].Advice)
			require.NoError(t, newStore(t, rdb, redisstore.Replicas(0)).Check(t.Context()), "without waiting it is a warning")
		}
	})
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		primaries := redistest.Cluster(t)
		for range 2 {
			redistest.Replica(t, primaries[2]) // The Cluster does not know it, but WAIT counts it.
		}
		err := newStore(t, primaries.Client(t), redisstore.Replicas(1)).Check(t.Context())
		for i, want := range []string{"too few replicas: 0 connected", "too few replicas: 0 connected", tooMany} {
			assert.ErrorContains(t, err, strconv.Quote(primaries[i].Addr())+": "+want)
		}
	})
}

func TestCheck(t *testing.T) {
	t.Parallel()
	t.Run("a good server", func(t *testing.T) {
		t.Parallel()
		s := redistest.Start(t)
		require.NoError(t, newStore(t, s.Client(t)).Check(t.Context()))
		nothingLeft(t, s, "") // but the mark of its name, as of any other
	})
	t.Run("a good Cluster", func(t *testing.T) {
		t.Parallel()
		require.NoError(t, newStore(t, redistest.Cluster(t).Client(t)).Check(t.Context()))
	})
	t.Run("one that evicts", func(t *testing.T) {
		t.Parallel()
		rdb := redistest.Start(t, "--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru").Client(t)
		err := newStore(t, rdb).Check(t.Context())
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "allkeys-lru")
	})
	t.Run("a replica", func(t *testing.T) {
		t.Parallel()
		rdb := redistest.Replica(t, redistest.Start(t)).Client(t)
		err := newStore(t, rdb).Check(t.Context())
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "READONLY")
	})
	t.Run("one that was started lately", func(t *testing.T) {
		t.Parallel()
		rdb := redistest.Start(t).Client(t)
		err := newStore(t, rdb, redisstore.RestartGrace()).Check(t.Context())
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "grace")
	})
	t.Run("one that is down", func(t *testing.T) {
		t.Parallel()
		s := redistest.Start(t)
		rdb := s.Client(t)
		s.Kill()
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		require.Error(t, newStore(t, rdb).Check(ctx))
	})
	t.Run("an old one", func(t *testing.T) {
		t.Parallel()
		s := redistest.Start(t)
		p := redistest.NewProxy(t, s.Addr())
		p.Answer(redistest.Match{Command: "INFO", Times: -1}, "+redis_version:6.0.16")
		err := newStore(t, p.Client(t)).Check(t.Context())
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "6.0.16")
	})
}
