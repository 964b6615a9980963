package redisstore_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// transcript is a hook that prints each command before it is sent, as tracing libraries do.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (tr *transcript) add(cmds ...redis.Cmder) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, cmd := range cmds {
		fmt.Fprintln(&tr.text, cmd.String(), cmd.Args())
	}
}

func (tr *transcript) String() string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.text.String()
}

func (*transcript) DialHook(next redis.DialHook) redis.DialHook { return next }

func (tr *transcript) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		tr.add(cmd)
		return next(ctx, cmd)
	}
}

func (tr *transcript) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		tr.add(cmds...)
		return next(ctx, cmds)
	}
}

const storedSecret = "the-login-token"

// storeAndBreak saves the secret, caches it, checks what the server has, and drops the cached result.
func storeAndBreak(t *testing.T, g *guard.Guard, direct redis.UniversalClient, name string) {
	t.Helper()
	ctx, n := t.Context(), g.Name(name)
	require.NoError(t, guard.Do(ctx, n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, storedSecret) }))
	assert.Equal(t, `"`+storedSecret+`"`, direct.HGet(ctx, leaseKey(name)+":saved", "value").Val())

	_, err := guard.Remember(ctx, n, time.Hour, func(context.Context) (string, error) { return storedSecret, nil })
	require.NoError(t, err)
	assert.Equal(t, `="`+storedSecret+`"`, value(t, direct, leaseKey(name)))

	cached, _, err := newStore(t, direct).Inspect(ctx, name)
	require.NoError(t, err)
	require.Len(t, cached, 1)
	require.NoError(t, guard.Break(ctx, n, cached[0].Token))
	assert.Zero(t, direct.Exists(ctx, leaseKey(name)).Val())
}

// A new server lacks the scripts, so the first request of each is repeated with its source.
func TestHooksSeeCommandsAndKeysButNoStoredValue(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, seen *transcript) {
		t.Helper()
		assert.NotContains(t, seen.String(), storedSecret)
		assert.Regexp(t, `evalsha \w+ 2 lock:\{x\} lock:\{x\}:saved .* <hidden>`, seen.String())
	}
	t.Run("alone and in pipelines", func(t *testing.T) {
		t.Parallel()
		server, seen := redistest.Start(t), &transcript{}
		rdb, direct := server.Client(t, redistest.Unhurried), server.Client(t, redistest.Unhurried)
		rdb.AddHook(seen)
		g := newGuard(t, rdb)
		storeAndBreak(t, g, direct, "x")
		var all sync.WaitGroup
		for i := range 32 {
			all.Go(func() { t.Run(fmt.Sprint(i), func(t *testing.T) { storeAndBreak(t, g, direct, fmt.Sprint("x", i)) }) })
		}
		all.Wait()
		check(t, seen)
	})
	t.Run("repeated after a lost reply", func(t *testing.T) {
		t.Parallel()
		server, seen := redistest.Start(t), &transcript{}
		direct, proxy := server.Client(t, redistest.Unhurried), redistest.NewProxy(t, server.Addr())
		load(t, direct)
		lost := proxy.SwallowAndCut(redistest.Match{Contains: storedSecret})
		rdb := proxy.Client(t, redistest.Unhurried)
		rdb.AddHook(seen)
		storeAndBreak(t, newGuard(t, rdb), direct, "x")
		assert.Equal(t, 1, lost.Count())
		check(t, seen)
	})
	t.Run("on a Cluster", func(t *testing.T) {
		t.Parallel()
		cluster, seen := redistest.Cluster(t), &transcript{}
		rdb := cluster.Client(t)
		rdb.AddHook(seen)
		rdb.OnNewNode(func(node *redis.Client) { node.AddHook(seen) })
		storeAndBreak(t, newGuard(t, rdb), cluster.Client(t), "x")
		check(t, seen)
	})
}

func TestALockWithoutAValueHidesNothing(t *testing.T) {
	t.Parallel()
	rdb, seen := redistest.Start(t).Client(t, redistest.Unhurried), &transcript{}
	rdb.AddHook(seen)
	g := newGuard(t, rdb)
	_, err := guard.Remember(t.Context(), g.Name("y"), time.Hour, func(context.Context) (string, error) { return storedSecret, nil })
	require.NoError(t, err)

	earlier := seen.String() // The next release may reuse the request that had the value.
	require.NoError(t, guard.Do(t.Context(), g.With(guard.AtMost(2)).Name("x"), nothing))
	later := strings.TrimPrefix(seen.String(), earlier)
	assert.Contains(t, later, sha(t, "release_and_notify"))
	assert.NotContains(t, later, "<hidden>")
}

func TestTheErrorForADamagedValueDoesNotQuoteIt(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t, redistest.Unhurried)
	n := newGuard(t, rdb).Name("x")
	require.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, storedSecret) }))
	require.NoError(t, rdb.HSet(t.Context(), leaseKey("x")+":saved", "version", "damaged").Err())

	_, err := newStore(t, rdb).Load(t.Context(), guard.Lease{Request: request("x")})
	require.ErrorContains(t, err, "is not a saved value")
	assert.NotContains(t, err.Error(), storedSecret)
}
