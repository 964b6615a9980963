package lane

import (
	"context"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file finds out what the program's hooks do to commands. It chains them as go-redis does, but puts a trial in the
// place of the network.

// trialLimit ends the wait for a hook that blocks.
const trialLimit = time.Second

// trialScript explains itself to whoever finds it in a log.
var trialScript = NewScript(false, "-- holdfast checks the hooks of this client, and does not send this call.", 2, 1)

var errNotSent = errors.New("redisstore: no command is sent while New checks the hooks of the client")

// HookEffects is what hooks make of commands that all have the same key.
type HookEffects struct {
	StoreKeys    []string // These are the different results for the key in the lanes' requests.
	ChangeOthers bool     // The key changes in a command of the kind that the program sends.
	PrintValues  bool     // The server would get a placeholder for a value of [Request.PutHidden].
}

// TryHooks sends nothing. It also tries a GET if withGet is set. It does not see the hooks of a Cluster's nodes. A command has no
// part in the result if a hook fails it, panics or blocks.
func (l *Lanes) TryHooks(key string, withGet bool) HookEffects {
	t := &trial{key: key, hooks: slices.DeleteFunc(slices.Clone(hooksOf(unwrap(l.rdb))), isRedisotel), hasStringKeys: !l.reuse}
	if len(t.hooks) == 0 {
		return HookEffects{StoreKeys: []string{key}}
	}
	ctx, cancel := context.WithTimeout(untraced.Background, trialLimit)
	defer cancel()
	_ = storekit.Await(ctx, func() error { t.run(ctx, withGet); return nil })

	t.mu.Lock()
	defer t.mu.Unlock()
	_, isCluster := l.rdb.(*redis.ClusterClient)
	if bypassesHooks := isCluster && l.single.replication.always; bypassesHooks {
		return HookEffects{StoreKeys: []string{key}, ChangeOthers: t.effects.ChangeOthers}
	}
	return t.effects
}

// isRedisotel reports whether hook is one of redisotel. Those change no command, and would make spans of the trial.
func isRedisotel(hook redis.Hook) bool {
	kind := reflect.TypeOf(hook)
	return kind.Kind() == reflect.Pointer && kind.Elem().PkgPath() == "github.com/redis/go-redis/extra/redisotel/v9"
}

// trial is one call of [Lanes.TryHooks].
type trial struct {
	key           string
	hooks         []redis.Hook
	hasStringKeys bool // See [Request.routed].

	mu      sync.Mutex // A hook that has blocked may go on after the trial.
	effects HookEffects
}

// run takes each way that a request can take. The store's key is the first of its script in some calls, and the second in another.
func (t *trial) run(ctx context.Context, withGet bool) {
	sha, source := trialScript.head[1], trialScript.source
	t.pass(ctx, 0, t.script(ctx, "evalsha", sha, 0))
	t.pass(ctx, 1, t.script(ctx, "eval", source, 1))
	t.pass(ctx, 0, t.script(ctx, "evalsha", sha, 0), t.script(ctx, "eval", source, 0))
	if withGet {
		t.pass(ctx, 0, redis.NewStringCmd(ctx, "get", t.key))
	}
}

// script returns a call with two keys and a hidden value. One key has the type that it has in a request, and the other is a string.
func (t *trial) script(ctx context.Context, command string, script any, storeKeyAt int) redis.Cmder {
	keys := []any{t.key, t.key}
	if !t.hasStringKeys {
		keys[storeKeyAt] = &text{b: []byte(t.key)}
	}
	return &once{redis.NewStringCmd(ctx, command, script, len(keys), keys[0], keys[1], &text{b: []byte("value"), hidden: true})}
}

// pass hands the hooks a single command, or a pipeline of several. It drops their errors and panics, which may be due to the
// trial alone. A real request reports its own.
func (t *trial) pass(ctx context.Context, storeKeyAt int, cmds ...redis.Cmder) {
	defer func() { _ = recover() }()
	var single redis.ProcessHook = func(_ context.Context, cmd redis.Cmder) error {
		return t.take(cmd, slices.Contains(cmds, cmd), storeKeyAt)
	}
	var pipeline redis.ProcessPipelineHook = func(ctx context.Context, arrived []redis.Cmder) (err error) {
		for _, cmd := range arrived {
			err = errors.Join(err, single(ctx, cmd))
		}
		return err
	}
	if len(cmds) == 1 {
		_ = chain(t.hooks, redis.Hook.ProcessHook, single)(ctx, cmds[0])
	} else {
		_ = chain(t.hooks, redis.Hook.ProcessPipelineHook, pipeline)(ctx, slices.Clone(cmds))
	}
}

// chain puts hooks before last. As in go-redis, a hook that returns nil is left out.
func chain[Arg any, Step ~func(context.Context, Arg) error](hooks []redis.Hook, wrap func(redis.Hook, Step) Step, last Step) Step {
	for _, hook := range slices.Backward(hooks) {
		if step := wrap(hook, last); step != nil {
			last = step
		}
	}
	return last
}

// take notes what has become of a command, which a hook may have replaced with an edited copy. It fails one that a hook sends
// for its own purposes, since the hook might believe an empty answer.
func (t *trial) take(cmd redis.Cmder, isOriginal bool, storeKeyAt int) error {
	args := sentArgs(cmd)
	if !isOriginal && !slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, t.key) }) {
		cmd.SetErr(errNotSent)
		return errNotSent
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e := &t.effects; len(args) {
	case 2: // GET
		e.ChangeOthers = e.ChangeOthers || args[1] != t.key
	case 6: // EVAL or EVALSHA
		storeKey, otherKey, value := args[3+storeKeyAt], args[4-storeKeyAt], args[5]
		if !slices.Contains(e.StoreKeys, storeKey) {
			e.StoreKeys = append(e.StoreKeys, storeKey)
		}
		e.ChangeOthers = e.ChangeOthers || otherKey != t.key
		e.PrintValues = e.PrintValues || strings.Contains(value, placeholder)
	}
	return nil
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
