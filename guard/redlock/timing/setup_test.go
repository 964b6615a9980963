package timing_test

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
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// redlockOn returns a Redlock without restart grace.
func redlockOn(t *testing.T, clients ...redis.UniversalClient) guard.Store {
	t.Helper()
	stores := make([]guard.Store, len(clients))
	for i, rdb := range clients {
		store, err := redisstore.New(rdb)
		require.NoError(t, err)
		stores[i] = guard.Stack(store, noGrace)
	}
	q, err := redlock.New(stores, redlock.NodeLimit(20*time.Second))
	require.NoError(t, err)
	return q
}

func diagnose(t *testing.T, q guard.Store) guard.Findings {
	t.Helper()
	return q.(guard.Checker).Diagnose(t.Context())
}

func TestCheckFindsOneServerUnderTwoAddresses(t *testing.T) {
	t.Parallel()
	ns := start(t, 2)
	q := redlockOn(t, ns[0].rdb, redistest.NewProxy(t, ns[0].Addr()).Client(t), ns[1].rdb)
	require.ErrorContains(t, diagnose(t, q).Err(), "nodes 1 and 2 share their keys")
}

// sharedKeysRefusal returns the first error of a few locks. The first may not wait long enough for a node on a busy machine.
func sharedKeysRefusal(t *testing.T, q guard.Store) error {
	t.Helper()
	for i := range 20 {
		if _, err := q.Acquire(t.Context(), request(fmt.Sprint("x", i))); err != nil {
			return err
		}
	}
	return nil
}

func TestLocksAreRefusedOnNodesThatShareTheirKeys(t *testing.T) {
	t.Parallel()
	ns, cluster := start(t, 2), redistest.Cluster(t)
	for want, q := range map[string]guard.Store{
		"nodes 1 and 3 share their keys": redlockOn(t, ns[0].rdb, ns[1].rdb, redistest.NewProxy(t, ns[0].Addr()).Client(t)),
		"nodes 2 and 3 share their keys": redlockOn(t, redistest.Start(t).Client(t), cluster.Client(t), cluster.Client(t)),
	} {
		err := sharedKeysRefusal(t, q)
		require.ErrorIs(t, err, guard.ErrUnsupported)
		assert.ErrorContains(t, err, want)
	}
}

// prefixHook puts itself before the keys of scripts.
type prefixHook string

func (prefixHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h prefixHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return next(ctx, h.edit(cmd)[0]) }
}

func (h prefixHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { return next(ctx, h.edit(cmds...)) }
}

func (h prefixHook) edit(cmds ...redis.Cmder) []redis.Cmder {
	for _, cmd := range cmds {
		if args := cmd.Args(); strings.HasPrefix(cmd.Name(), "eval") {
			for i := range args[2].(int) {
				args[3+i] = fmt.Sprint(h, ":", args[3+i])
			}
		}
	}
	return cmds
}

func TestLocksAreGrantedOnNodesThatOnlyLookAlike(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(t *testing.T, shared *redistest.Server, i int) redis.UniversalClient{
		"databases": func(t *testing.T, shared *redistest.Server, i int) redis.UniversalClient {
			return shared.Client(t, func(o *redis.Options) { o.DB = i })
		},
		"databases behind wrappers": func(t *testing.T, shared *redistest.Server, i int) redis.UniversalClient {
			return struct{ redis.UniversalClient }{shared.Client(t, func(o *redis.Options) { o.DB = i })}
		},
		"prefixes of hooks": func(t *testing.T, shared *redistest.Server, i int) redis.UniversalClient {
			rdb := shared.Client(t)
			rdb.AddHook(prefixHook(fmt.Sprint("node", i)))
			return rdb
		},
		"servers that hide their run_id": func(t *testing.T, _ *redistest.Server, _ int) redis.UniversalClient {
			p := redistest.NewProxy(t, redistest.Start(t).Addr())
			p.Answer(redistest.Match{Command: "INFO", Times: -1}, "+run_id:0")
			return p.Client(t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			assert.NoError(t, sharedKeysRefusal(t, redlockOn(t, connect(t, s, 0), connect(t, s, 1), connect(t, s, 2))))
		})
	}
}

func TestCheckAcceptsDatabasesOfOneServerAndAnUnreachableNode(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	database := func(n int) *redis.Client { return server.Client(t, func(o *redis.Options) { o.DB = n }) }
	require.NoError(t, diagnose(t, redlockOn(t, database(0), database(1), database(2))).Err())

	cutOff := redistest.NewProxy(t, server.Addr())
	cutOff.Stall()
	require.NoError(t, diagnose(t, redlockOn(t, database(0), database(1), cutOff.Client(t))).Err())
}

func TestARedlockOnOneClusterIsAdvisedToUseTheClusterAlone(t *testing.T) {
	t.Parallel()
	cluster := redistest.Cluster(t)
	err := diagnose(t, redlockOn(t, cluster.Client(t), cluster.Client(t), cluster.Client(t))).Err()
	assert.Regexp(t, "share their keys.*Cluster as one store without a Redlock", err)
	require.NotErrorIs(t, err, guard.ErrLost)

	q := redlockOn(t, cluster[0].Client(t), cluster[1].Client(t), cluster[2].Client(t))
	_, acquireErr := q.Acquire(t.Context(), request("x"))
	_, loadErr := q.(guard.Saver).Load(t.Context(), guard.Lease{Request: request("x")})
	for _, text := range []string{fmt.Sprint(acquireErr), fmt.Sprint(loadErr), fmt.Sprint(diagnose(t, q))} {
		assert.Contains(t, text, "Cluster as one store without a Redlock")
		assert.NotContains(t, text, "Cluster client")
	}
}
