package lane

import (
	"context"
	"encoding"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file finds out what the program's hooks do to commands. It passes a few through them, and takes these off before the network.

// trialLimit ends the wait for a hook that blocks.
const trialLimit = time.Second

// trialScript explains itself to whoever finds it in a log.
var trialScript = NewScript(false, "-- holdfast checks the hooks of this client, and does not send this call.", 2, 1)

// HookEffects is what hooks make of commands that all have the same key.
type HookEffects struct {
	StoreKeys    []string // These are the different results for the key in the lanes' requests. There is at least one.
	ChangeOthers bool     // The key changes in a command of the kind that the program sends.
	PrintValues  bool     // The server would get a placeholder for a value of [Request.PutHidden].
}

// TryHooks sends nothing. It does not see the hooks of a Cluster's nodes, or those behind a wrapper.
// A hook that fails a command, panics or blocks has no effects on that one.
func (l *Lanes) TryHooks(key string) HookEffects {
	t := &trial{key: key, client: l.trialClient(), hasStringKeys: !l.reuse}
	if t.client != nil {
		ctx, cancel := context.WithTimeout(untraced.Background, trialLimit)
		defer cancel()
		_ = storekit.Await(ctx, func() error { t.run(ctx); return nil })
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	_, isCluster := l.rdb.(*redis.ClusterClient)
	if bypassesHooks := isCluster && l.single.replication.always; bypassesHooks || len(t.effects.StoreKeys) == 0 {
		return HookEffects{StoreKeys: []string{key}, ChangeOthers: t.effects.ChangeOthers}
	}
	return t.effects
}

var trialHooks perClient[redis.ClusterClient, *sync.Once]

// trialClient returns a client that has a [trialHook] behind the program's hooks, or nil for a wrapper.
func (l *Lanes) trialClient() redis.UniversalClient {
	switch c := l.rdb.(type) {
	case *redis.Client:
		private := c.WithTimeout(trialLimit)
		private.AddHook(trialHook{})
		return private
	case *redis.ClusterClient: // It cannot be copied.
		install, _ := trialHooks.loadOrStore(c, new(sync.Once))
		install.Do(func() { c.AddHook(trialHook{}) })
		return c
	}
	return nil
}

// trial is one call of [Lanes.TryHooks].
type trial struct {
	key           string
	client        redis.UniversalClient
	hasStringKeys bool // See [Request.routed].

	mu      sync.Mutex // A hook that has blocked may go on after the trial.
	effects HookEffects
}

// run takes each way that a request can take. The store's key is first in some calls and second in another.
func (t *trial) run(ctx context.Context) {
	first := context.WithValue(ctx, trialKey{}, trialCall{t, 0})
	second := context.WithValue(ctx, trialKey{}, trialCall{t, 1})
	sha, source := trialScript.head[1], trialScript.source
	t.pass(first, newTrialCmd("get", t.key))
	t.pass(first, t.script("evalsha", sha, 0))
	t.pass(second, t.script("eval", source, 1))
	t.pass(first, t.script("evalsha", sha, 0), t.script("eval", source, 0))
}

// pass hands the hooks a single command, or a pipeline of several. It drops their errors and panics, which may be due to the
// trial alone. A real request reports its own.
func (t *trial) pass(ctx context.Context, cmds ...redis.Cmder) {
	defer func() { _ = recover() }()
	if len(cmds) == 1 {
		_ = t.client.Process(ctx, cmds[0])
		return
	}
	_, _ = t.client.Pipelined(ctx, func(p redis.Pipeliner) error { return p.BatchProcess(ctx, cmds...) })
}

// script returns a call with two keys and a hidden value. One key has the type that it has in a request, and the other is a string.
func (t *trial) script(command string, script any, storeKeyAt int) redis.Cmder {
	keys := []any{t.key, t.key}
	if !t.hasStringKeys {
		keys[storeKeyAt] = &text{b: []byte(t.key)}
	}
	return newTrialCmd(command, script, len(keys), keys[0], keys[1], &text{b: []byte("value"), hidden: true})
}

// trialKey is the key of a context's [trialCall].
type trialKey struct{}

// trialCall is one passage through the hooks.
type trialCall struct {
	*trial
	storeKeyAt int
}

// take notes what has become of cmd. It returns false for a command that a hook sends for its own purposes.
func (c trialCall) take(cmd redis.Cmder) bool {
	args := sentArgs(cmd)
	if !c.owns(cmd, args) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch e := &c.effects; len(args) {
	case 2: // GET
		e.ChangeOthers = e.ChangeOthers || args[1] != c.key
	case 6: // EVAL or EVALSHA
		storeKey, otherKey, value := args[3+c.storeKeyAt], args[4-c.storeKeyAt], args[5]
		if !slices.Contains(e.StoreKeys, storeKey) {
			e.StoreKeys = append(e.StoreKeys, storeKey)
		}
		e.ChangeOthers = e.ChangeOthers || otherKey != c.key
		e.PrintValues = e.PrintValues || strings.Contains(value, placeholder)
	}
	return true
}

// owns also recognizes a command that a hook has replaced with an edited copy.
func (t *trial) owns(cmd redis.Cmder, args []string) bool {
	if _, isOriginal := cmd.(*trialCmd); isOriginal {
		return true
	}
	return slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, t.key) })
}

// sentArgs returns the arguments of cmd as the server would get them.
func sentArgs(cmd redis.Cmder) (args []string) {
	for _, arg := range cmd.Args() {
		if marshaler, is := arg.(encoding.BinaryMarshaler); is {
			arg, _ = marshaler.MarshalBinary() // go-redis would send nothing after an error.
		}
		if bytes, is := arg.([]byte); is {
			arg = string(bytes)
		}
		args = append(args, fmt.Sprint(arg))
	}
	return args
}

// trialHook answers the commands of a trial with an empty success.
type trialHook struct{}

func (trialHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (trialHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if call, inTrial := ctx.Value(trialKey{}).(trialCall); inTrial && call.take(cmd) {
			return nil
		}
		return next(ctx, cmd)
	}
}

func (trialHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if call, inTrial := ctx.Value(trialKey{}).(trialCall); inTrial {
			if cmds = slices.DeleteFunc(slices.Clone(cmds), call.take); len(cmds) == 0 {
				return nil
			}
		}
		return next(ctx, cmds)
	}
}

// trialCmd is a command of a trial.
type trialCmd struct{ once }

func newTrialCmd(args ...any) *trialCmd {
	return &trialCmd{once{redis.NewStringCmd(untraced.Background, args...)}}
}

// Name keeps the trial out of the traces of redisotel, whose default filter lets only a login pass without a span. The mark
// of package untraced cannot do that in a program without package otelx, or with a sampler that keeps everything.
//
// Source: https://github.com/redis/go-redis/blob/v9.24.1/extra/redisotel/config.go
func (c *trialCmd) Name() string {
	var caller [1]uintptr
	runtime.Callers(2, caller[:])
	if frame, _ := runtime.CallersFrames(caller[:]).Next(); strings.HasSuffix(frame.Function, "/redisotel/v9.DefaultCommandFilter") {
		return "auth"
	}
	return c.StringCmd.Name()
}
