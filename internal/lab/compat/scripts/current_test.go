package scripts_test

import (
	"context"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence/redisfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// recorder is a hook that keeps the source of the last script that its client has sent with EVAL.
type recorder struct{ last atomic.Pointer[string] }

func (r *recorder) record(cmd redis.Cmder) {
	if cmd.Name() != "eval" {
		return
	}
	const connectionCheck = "return 1"
	if text := cmd.Args()[1].(string); text != connectionCheck {
		r.last.Store(&text)
	}
}

func (*recorder) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r *recorder) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		r.record(cmd)
		return next(ctx, cmd)
	}
}

func (r *recorder) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			r.record(cmd)
		}
		return next(ctx, cmds)
	}
}

// currentTexts records the scripts that a store with these options sends to a server that knows none.
func currentTexts(t *testing.T, server *redistest.Server, o options) texts {
	t.Helper()
	ctx, rdb, sent := t.Context(), server.Client(t, redistest.Unhurried), &recorder{}
	rdb.AddHook(sent)
	var opts []redisstore.Option
	if o.replicas {
		opts = append(opts, redisstore.Replicas(1), redisstore.ReplicaTimeout(time.Millisecond))
	}

	// Only the requests matter. Most of these calls fail, for lack of a lease or of a replica.
	exclusive := guard.Lease{Name: "x", Owner: ownerNumber(0), TTL: time.Minute, Token: 1}
	shared, awaited := exclusive, exclusive
	shared.Places = 2
	awaited.Rest = time.Second
	calls := map[script]func(s *redisstore.Store){
		acquire:          func(s *redisstore.Store) { s.Acquire(ctx, exclusive.Request) },
		acquireOrQueue:   func(s *redisstore.Store) { s.Acquire(ctx, shared.Request) },
		renew:            func(s *redisstore.Store) { s.Renew(ctx, exclusive) },
		renewShared:      func(s *redisstore.Store) { s.Renew(ctx, shared) },
		releasePlain:     func(s *redisstore.Store) { s.Release(ctx, exclusive) },
		releaseAndNotify: func(s *redisstore.Store) { s.Release(ctx, awaited) },
		breakLease:       func(s *redisstore.Store) { s.Break(ctx, "x", 1) },
		inspect:          func(s *redisstore.Store) { s.Inspect(ctx, "x") },
		setToken:         func(s *redisstore.Store) { callWithName(ctx, s.Mirror, "x") },
		save:             func(s *redisstore.Store) { s.Save(ctx, exclusive, guard.Saved{}) },
		load:             func(s *redisstore.Store) { s.Load(ctx, exclusive) },
		listJobs:         func(s *redisstore.Store) { s.ListJobs(ctx, func(string, guard.Saved) bool { return true }) },
		raiseFence:       func(*redisstore.Store) { runFenced(t, rdb) },
	}

	all := texts{}
	for name, call := range calls {
		require.NoError(t, rdb.FlushAll(ctx).Err())
		require.NoError(t, rdb.ScriptFlush(ctx).Err())
		// Each call finds the lease that it is about, and so needs no other script afterwards.
		switch name {
		case renew, releasePlain, breakLease:
			require.NoError(t, rdb.Set(ctx, leaseKey("x"), "-"+exclusive.Owner+"|1||", time.Hour).Err())
		case renewShared:
			require.NoError(t, rdb.ZAdd(ctx, leaseKey("x"), redis.Z{Score: 1 << 50, Member: shared.Owner + "||"}).Err())
		}
		store, err := redisstore.New(rdb, opts...)
		require.NoError(t, err)
		sent.last.Store(nil)
		call(store)
		require.NotNil(t, sent.last.Load(), "the store has sent no script for %s", name)
		all[name] = *sent.last.Load()
	}
	return all
}

// callWithName calls a method whose argument has a type that is internal to package guard.
func callWithName[Grant any](ctx context.Context, method func(context.Context, Grant) error, name string) {
	var g Grant
	reflect.ValueOf(&g).Elem().FieldByName("Name").SetString(name)
	method(ctx, g)
}

func runFenced(t *testing.T, rdb *redis.Client) {
	t.Helper()
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	require.NoError(t, guard.Do(t.Context(), locks.Name("x"), func(ctx context.Context) error {
		return redisfence.NewScript(fencedBody).Run(ctx, rdb, "tokens", nil).Err()
	}))
	require.NoError(t, locks.Close(t.Context()))
}

// A server without a script cache gets the whole text with every call.
func TestScriptsAreSentWithoutComments(t *testing.T) {
	server := startServer(t, systemRedis)
	for _, o := range allOptions {
		for name, text := range currentTexts(t, server, o) {
			assert.NotContains(t, text, "--", "%s with %+v", name, o)
		}
	}
}
