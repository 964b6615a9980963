package redisstore_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// editor is a hook that edits the arguments of commands in place.
type editor struct {
	edit                        func(args []any)
	skipsSingle, skipsPipelines bool
}

func (editor) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h editor) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	if h.skipsSingle {
		return next
	}
	return func(ctx context.Context, cmd redis.Cmder) error {
		h.edit(cmd.Args())
		return next(ctx, cmd)
	}
}

func (h editor) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	if h.skipsPipelines {
		return next
	}
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			h.edit(cmd.Args())
		}
		return next(ctx, cmds)
	}
}

// scriptKeys returns the part of args that holds the keys of a script call.
func scriptKeys(args []any) []any {
	if args[0] != "eval" && args[0] != "evalsha" {
		return nil
	}
	return args[3 : 3+args[2].(int)]
}

func prefixEach(keys []any) {
	for i := range keys {
		keys[i] = fmt.Sprint("app:", keys[i])
	}
}

func prefixKeys(args []any) { prefixEach(scriptKeys(args)) }

func prefixStringKeys(args []any) {
	keys := scriptKeys(args)
	for i := range keys {
		if key, isString := keys[i].(string); isString {
			keys[i] = "app:" + key
		}
	}
}

func prefixFirstKey(args []any) {
	keys := scriptKeys(args)
	prefixEach(keys[:min(len(keys), 1)])
}

func prefixGet(args []any) {
	if args[0] == "get" {
		prefixEach(args[1:])
	}
}

func only(command string, edit func([]any)) func([]any) {
	return func(args []any) {
		if args[0] == command {
			edit(args)
		}
	}
}

func printArguments(args []any) {
	for i := 3; i < len(args); i++ {
		args[i] = fmt.Sprint(args[i])
	}
}

func printOrPanic(args []any) {
	if args[0] == "evalsha" {
		panic("the script is unknown")
	}
	printArguments(args)
}

// copier is a hook that leaves a single command as it is, and sends an edited copy.
type copier struct{ editor }

func (h copier) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		args := slices.Clone(cmd.Args())
		h.edit(args)
		return next(ctx, redis.NewCmd(ctx, args...))
	}
}

func TestNewRefusesAHookThatWouldDamageKeysOrValues(t *testing.T) {
	t.Parallel()
	const (
		uneven = "two holders; let it change every key in both ProcessHook and ProcessPipelineHook"
		misses = `share their locks and values; separate them with redisstore.Prefix, or pass redisstore.Prefix("")`
		prints = `"<hidden>" would be stored for each value; let it change only keys`
	)
	prefix, replicas := redisstore.Prefix("shop:"), redisstore.Replicas(1)
	for name, c := range map[string]struct {
		hook                redis.Hook
		options             []redisstore.Option
		onServer, onCluster string // It is empty if New accepts the hook.
	}{
		"skips pipelines":               {editor{edit: prefixKeys, skipsPipelines: true}, nil, uneven, uneven},
		"skips pipelines, with Prefix":  {editor{edit: prefixKeys, skipsPipelines: true}, []redisstore.Option{prefix}, uneven, uneven},
		"skips pipelines, and copies":   {copier{editor{edit: prefixKeys, skipsPipelines: true}}, nil, uneven, uneven},
		"skips single commands":         {editor{edit: prefixKeys, skipsSingle: true}, nil, uneven, uneven},
		"skips EVAL":                    {editor{edit: only("evalsha", prefixKeys)}, nil, uneven, uneven},
		"skips EVALSHA":                 {editor{edit: only("eval", prefixKeys)}, nil, uneven, uneven},
		"skips all keys but the first":  {editor{edit: prefixFirstKey}, nil, uneven, uneven},
		"skips scripts":                 {editor{edit: prefixGet}, nil, misses, misses},
		"skips scripts, with Prefix":    {editor{edit: prefixGet}, []redisstore.Option{prefix}, "", ""},
		"only strings":                  {editor{edit: prefixStringKeys}, nil, misses, ""},
		"only strings, empty Prefix":    {editor{edit: prefixStringKeys}, []redisstore.Option{redisstore.Prefix("")}, "", ""},
		"prints, and panics at EVALSHA": {editor{edit: printOrPanic}, nil, prints, prints},
		"prints arguments":              {editor{edit: printArguments}, nil, prints, prints},
		"prints in pipelines":           {editor{edit: printArguments, skipsSingle: true}, []redisstore.Option{prefix}, prints, prints},
		"all keys":                      {editor{edit: prefixKeys}, nil, "", ""},
		"all keys, and copies":          {copier{editor{edit: prefixKeys}}, nil, "", ""},
		"all keys, Replicas":            {editor{edit: prefixKeys}, []redisstore.Option{replicas}, "", misses},
		"all keys, Replicas, Prefix":    {editor{edit: prefixKeys}, []redisstore.Option{replicas, prefix}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"redis:6379"}, Dialer: noDial(t)})
			server := redis.NewClient(&redis.Options{Addr: "127.0.0.1:0", Dialer: noDial(t)})
			for rdb, want := range map[redis.UniversalClient]string{server: c.onServer, cluster: c.onCluster} {
				rdb.AddHook(c.hook)
				_, err := redisstore.New(rdb, c.options...)
				if want == "" {
					assert.NoError(t, err, "%T", rdb)
				} else {
					assert.ErrorIs(t, err, guard.ErrInvalid, "%T", rdb)
					assert.ErrorContains(t, err, want, "%T", rdb)
				}
				assert.NoError(t, rdb.Close())
			}
		})
	}
}

// noDial fails the test if the client opens a connection.
func noDial(t *testing.T) func(context.Context, string, string) (net.Conn, error) {
	t.Helper()
	return func(context.Context, string, string) (net.Conn, error) {
		t.Error("the client has dialed")
		return nil, net.ErrClosed
	}
}

func TestAHookThatPrefixesAllKeysKeepsLocksAndValuesUnderItsPrefix(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	idle, busy := s.Client(t), s.Client(t, onlyWorkers) // The requests of the second are pipelines.
	idle.AddHook(editor{edit: prefixKeys})
	busy.AddHook(editor{edit: prefixKeys})
	startWorkers(t, busy, s)
	l, store := acquire(t, newStore(t, idle), request("x")), newStore(t, busy)
	refused(t, store, request("x"))
	_, err := store.Save(t.Context(), l, guard.Saved{Version: guard.Version{Token: l.Token, Count: 1}, Value: "42", Keep: time.Hour})
	require.NoError(t, err)
	assert.Equal(t, "42", s.Client(t).HGet(t.Context(), "app:lock:{x}:saved", "value").Val())
	assert.Empty(t, s.Keys("lock:"))
}

// logger is a hook that logs each command with its outcome.
type logger struct {
	mu    sync.Mutex
	lines []string
}

func (*logger) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h *logger) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return h.log(cmd.Name(), cmd, next(ctx, cmd)) }
}

func (h *logger) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { return h.log("pipeline", cmds, next(ctx, cmds)) }
}

func (h *logger) log(kind string, what any, err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lines = append(h.lines, fmt.Sprintf("%s %v: error %v", kind, what, err))
	return err
}

func TestALoggingHookShowsOnlySuccessesThatExplainThemselves(t *testing.T) {
	t.Parallel()
	var log logger
	newStore(t, offline(t, &log))
	assert.Len(t, log.lines, 4)
	for _, line := range log.lines {
		assert.Regexp(t, `^(get|eval|evalsha|pipeline) .*lock:\{holdfast/hook-check/not-sent\}.*: error <nil>$`, line)
	}
}

// around is a hook that handles single commands with a function.
type around func(ctx context.Context, cmd redis.Cmder, next redis.ProcessHook) error

func (around) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h around) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return h(ctx, cmd, next) }
}

func (around) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook { return nil }

// offline returns a client with these hooks that must not dial.
func offline(t *testing.T, hooks ...redis.Hook) *redis.Client {
	t.Helper()
	rdb := redistest.ClientAt(t, "127.0.0.1:0", func(o *redis.Options) { o.Dialer = noDial(t) })
	for _, hook := range hooks {
		rdb.AddHook(hook)
	}
	return rdb
}

func TestAHookGetsNoMadeUpAnswerToItsOwnCommandDuringNew(t *testing.T) {
	t.Parallel()
	var errs []error
	newStore(t, offline(t, around(func(ctx context.Context, cmd redis.Cmder, next redis.ProcessHook) error {
		errs = append(errs, next(ctx, redis.NewStringCmd(ctx, "get", "tenant")))
		return next(ctx, cmd)
	})))
	require.NotEmpty(t, errs)
	for _, err := range errs {
		assert.ErrorContains(t, err, "no command is sent while New checks the hooks")
	}
}

func TestNewFindsAHarmfulHookWhereverItStands(t *testing.T) {
	t.Parallel()
	harmful := editor{edit: prefixKeys, skipsPipelines: true}
	ownContext := around(func(_ context.Context, cmd redis.Cmder, next redis.ProcessHook) error { return next(t.Context(), cmd) })
	byType := around(func(ctx context.Context, cmd redis.Cmder, next redis.ProcessHook) error {
		if _, returnsText := cmd.(*redis.StringCmd); returnsText {
			prefixEach(cmd.Args()[1:2])
		}
		return next(ctx, cmd)
	})
	used := offline(t)
	newStore(t, used)
	used.AddHook(harmful)
	for name, rdb := range map[string]redis.UniversalClient{
		"behind a hook with its own context": offline(t, ownContext, harmful),
		"added after another store":          used,
		"behind a wrapper":                   &struct{ *redis.Client }{offline(t, harmful)},
		"behind two wrappers":                embedding{embedding{offline(t, harmful)}},
		"going by the type of a command":     offline(t, byType),
	} {
		_, err := redisstore.New(rdb)
		assert.ErrorIs(t, err, guard.ErrInvalid, name)
	}
}

// A circuit breaker or a rate limiter may do so.
func TestNewAcceptsAGoodHookBehindOneThatFailsSomeCommands(t *testing.T) {
	t.Parallel()
	good := editor{edit: func(args []any) { prefixKeys(args); prefixGet(args) }}
	for _, allowed := range []string{"get", "eval", "evalsha"} {
		limiter := failing{around(func(ctx context.Context, cmd redis.Cmder, next redis.ProcessHook) error {
			if cmd.Name() != allowed {
				return assert.AnError
			}
			return next(ctx, cmd)
		})}
		newStore(t, offline(t, limiter, good))
	}
}

// failing also fails all pipelines.
type failing struct{ around }

func (failing) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(context.Context, []redis.Cmder) error { return assert.AnError }
}

func TestAHookThatBlocksDelaysNewByASecond(t *testing.T) {
	t.Parallel()
	rdb := offline(t)
	synctest.Test(t, func(t *testing.T) {
		rdb.AddHook(editor{edit: func([]any) { <-t.Context().Done() }})
		began := time.Now()
		newStore(t, rdb)
		assert.Equal(t, time.Second, time.Since(began))
	})
}
