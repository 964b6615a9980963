package redisstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const workers = 4

// onlyWorkers leaves no connection beside those of the workers, and lets a command wait for one as long as its context.
func onlyWorkers(o *redis.Options) {
	o.PoolSize, o.PoolTimeout, o.ReadTimeout = workers, time.Hour, time.Hour
}

// startWorkers returns once they all wait for jobs on server, which has to be the one for the name "x".
func startWorkers(t *testing.T, rdb redis.UniversalClient, server *redistest.Server) {
	t.Helper()
	for range workers {
		go rdb.BLPop(t.Context(), time.Hour, "jobs:{x}")
	}
	admin := server.Client(t)
	eventually(t, "the workers block", func() bool {
		return strings.Contains(admin.Info(t.Context(), "clients").Val(), fmt.Sprint("blocked_clients:", workers))
	})
}

func limited(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestBlockingCommandsHoldUpNoRequestOfALock(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*testing.T) (redis.UniversalClient, *redistest.Server){
		"one server": func(t *testing.T) (redis.UniversalClient, *redistest.Server) {
			s := redistest.Start(t)
			return s.Client(t, onlyWorkers), s
		},
		"MaxActiveConns": func(t *testing.T) (redis.UniversalClient, *redistest.Server) {
			s := redistest.Start(t)
			return s.Client(t, func(o *redis.Options) { o.PoolSize, o.MaxActiveConns = 100, workers }), s
		},
		"wrapper": func(t *testing.T) (redis.UniversalClient, *redistest.Server) {
			s := redistest.Start(t)
			return struct{ redis.UniversalClient }{s.Client(t, onlyWorkers)}, s
		},
		"wrapper with a private field": func(t *testing.T) (redis.UniversalClient, *redistest.Server) {
			type private = redis.UniversalClient
			s := redistest.Start(t)
			return struct{ private }{s.Client(t, onlyWorkers)}, s
		},
		"wrapper around a Cluster": func(t *testing.T) (redis.UniversalClient, *redistest.Server) {
			nodes := redistest.Cluster(t)
			rdb := nodes.Client(t, func(o *redis.ClusterOptions) { o.PoolSize, o.PoolTimeout = workers, time.Hour })
			openIdle := func(ctx context.Context, node *redis.Client) error { return node.Ping(ctx).Err() }
			require.NoError(t, rdb.ForEachMaster(t.Context(), openIdle))
			return &struct{ *redis.ClusterClient }{rdb}, nodes.Of("x")
		},
		"Cluster": func(t *testing.T) (redis.UniversalClient, *redistest.Server) {
			nodes := redistest.Cluster(t)
			return nodes.Client(t, func(o *redis.ClusterOptions) { o.PoolSize, o.PoolTimeout = workers, time.Hour }), nodes.Of("x")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rdb, server := connect(t)
			startWorkers(t, rdb, server)
			store, ctx := newStore(t, rdb), limited(t)

			l, err := store.Acquire(ctx, request("x"))
			require.NoError(t, err)
			l, err = store.Renew(ctx, l)
			require.NoError(t, err)
			_, err = store.Save(ctx, l, guard.Saved{Version: guard.Version{Token: l.Token, Count: 1}, Value: "v", Keep: time.Hour})
			require.NoError(t, err)
			saved, err := store.Load(ctx, l)
			require.NoError(t, err)
			assert.Equal(t, "v", saved.Value)
			require.NoError(t, store.Release(ctx, l))
			nothingLeft(t, server, "x")
		})
	}
}

func TestALockOutlivesWorkersThatStartUnderIt(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, onlyWorkers)
	var events recorder
	lock, err := guard.Acquire(t.Context(), newGuard(t, rdb, guard.TTL(4*time.Second), guard.Observe(&events)).Name("x"))
	require.NoError(t, err)
	startWorkers(t, rdb, s)
	before := len(events.of(guard.Renewed))
	eventually(t, "a renewal or a loss", func() bool { return len(events.of(guard.Renewed)) > before || lock.Context().Err() != nil })
	require.NoError(t, context.Cause(lock.Context()))
	require.NoError(t, lock.Release())
}

func TestARenewalOutlivesADeadConnectionBesideBlockingCommands(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t, onlyWorkers)
	startWorkers(t, rdb, s)
	store := newStore(t, rdb)
	l, err := store.Acquire(limited(t), request("x"))
	require.NoError(t, err)
	p.Forget()
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second) // The lane would give the request up a second later.
	defer cancel()
	_, err = store.Renew(ctx, l)
	require.NoError(t, err)
}

func TestAPoolWithRoomNeedsNoConnectionForPipelines(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, redistest.Unhurried, func(o *redis.Options) { o.PoolSize = 5 * workers })
	startWorkers(t, rdb, s)
	store := newStore(t, rdb)
	l, err := store.Renew(t.Context(), acquire(t, store, request("x")))
	require.NoError(t, err)
	require.NoError(t, store.Release(t.Context(), l))
	assert.Zero(t, rdb.PoolStats().PipelineStats.TotalConns)
}
