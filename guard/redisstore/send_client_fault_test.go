package redisstore_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// faultyHook also has a step for the name of each command.
type faultyHook struct{ faults *clienttest.Faults }

func (h faultyHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if err := h.faults.At(clienttest.Connect); err != nil {
			return nil, err
		}
		return next(ctx, network, addr)
	}
}

func (h faultyHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		_ = h.faults.At(cmd.Name())
		return h.around(func() error { return next(ctx, cmd) }, cmd)
	}
}

func (h faultyHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		return h.around(func() error { return next(ctx, cmds) }, cmds...)
	}
}

// around drops the answers if the step Answer fails or panics, as if they had not been read.
func (h faultyHook) around(send func() error, cmds ...redis.Cmder) (fault error) {
	passed := false
	defer func() {
		for _, cmd := range cmds {
			if text, ok := cmd.(interface{ SetVal(answer string) }); ok && !passed {
				text.SetVal("")
				cmd.SetErr(fault)
			}
		}
	}()
	if fault = h.faults.At(clienttest.Send); fault != nil {
		return fault
	}
	err := send()
	if fault = h.faults.At(clienttest.Answer); fault != nil {
		return fault
	}
	passed = true
	return err
}

// faultyWrapper has steps for the methods that bypass hooks.
type faultyWrapper struct {
	redis.UniversalClient
	faults *clienttest.Faults
}

func (w faultyWrapper) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	_ = w.faults.At("Subscribe")
	return w.UniversalClient.Subscribe(ctx, channels...)
}

func (w faultyWrapper) PoolStats() *redis.PoolStats {
	_ = w.faults.At("PoolStats")
	return w.UniversalClient.PoolStats()
}

type passwordError struct{}

func (passwordError) Error() string { return "WRONGPASS invalid username-password pair" }
func (passwordError) RedisError()   {}

func TestFaultsOfTheClient(t *testing.T) {
	t.Parallel()
	run := func(name string, wrapped bool, test func(*testing.T, clienttest.Pair)) {
		t.Run(name, func(t *testing.T) {
			server, f := redistest.Start(t), new(clienttest.Faults)
			var rdb redis.UniversalClient = server.Client(t, redistest.Unhurried)
			rdb.AddHook(faultyHook{f})
			if wrapped {
				rdb = faultyWrapper{rdb, f}
			}
			healthy := newStore(t, server.Client(t, redistest.Unhurried))
			test(t, clienttest.Pair{Faulty: newStore(t, rdb), Faults: f, Healthy: healthy})
		})
	}
	run("a panic of a hook costs an error", false, func(t *testing.T, p clienttest.Pair) { p.PanicsCostAnError(t, clienttest.Send) })
	run("panics use up no slots", false, func(t *testing.T, p clienttest.Pair) { p.AcquirePanics(t, clienttest.Send, 70) })
	run("a panic of the dialer costs an error", false, func(t *testing.T, p clienttest.Pair) {
		p.Faults.PanicAt(clienttest.Connect)
		_, err := p.Faulty.Acquire(t.Context(), clienttest.Request())
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.False(t, clienttest.NeverSent(err))
		p.Faults.Mend()
		acquire(t, p.Faulty, clienttest.Request())
	})
	run("a waiter outlives a panic of its subscription", false, func(t *testing.T, p clienttest.Pair) {
		_, _, err := p.Faulty.Inspect(t.Context(), "x") // Only the subscription has to dial afterwards.
		require.NoError(t, err)
		p.WaiterOutlivesPanic(t, clienttest.Connect, true)
	})
	run("a waiter polls after a panic of Subscribe", true, func(t *testing.T, p clienttest.Pair) {
		acquire(t, p.Healthy, clienttest.Request())
		p.Faults.PanicAt("Subscribe")
		r := clienttest.Request()
		r.Queue = true
		if wake := refused(t, p.Faulty, r).Wake; wake != nil { // The subscription is made in the background.
			p.Faults.AwaitPanic(t)
			<-wake
		}
		eventually(t, "the waiter has to poll", func() bool { return refused(t, p.Faulty, r).Wake == nil })
	})
	run("an idle subscription outlives a panic of PoolStats", true, func(t *testing.T, p clienttest.Pair) {
		acquire(t, p.Healthy, clienttest.Request())
		p.Faults.PanicAt("PoolStats")
		r := clienttest.Request()
		r.Queue = true
		refused(t, p.Faulty, r)
		require.NoError(t, p.Faulty.Release(t.Context(), guard.Lease{Request: r}))
		p.Faults.AwaitPanic(t)
		refused(t, p.Faulty, clienttest.Request())
	})
	run("a grant before a panic is released", false, func(t *testing.T, p clienttest.Pair) { p.GrantBeforePanicIsReleased(t) })
	run("a grant before a change of the password is released", false, func(t *testing.T, p clienttest.Pair) {
		p.GrantBeforeRefusalIsReleased(t, passwordError{})
	})
	run("a repeated release accepts a successor", false, func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseAcceptsASuccessor(t) })
	run("a repeated release reports an overlap", false, func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseReportsAnOverlap(t, time.Second) })
	run("a grant with a lost answer is released", false, func(t *testing.T, p clienttest.Pair) { p.GrantWithLostAnswerIsReleased(t) })
}

func TestAPanicOfANodeOfAClusterCostsAnError(t *testing.T) {
	t.Parallel()
	server, f := redistest.Start(t), new(clienttest.Faults)
	addr := server.Client(t).Options().Addr
	open := func() clienttest.Store { // go-redis 9.24 never loads its slots again after a panic in that load.
		rdb := redis.NewClusterClient(&redis.ClusterOptions{ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
			return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: addr}}}}, f.At("Slots")
		}})
		t.Cleanup(func() { _ = rdb.Close() })
		rdb.OnNewNode(func(node *redis.Client) { node.AddHook(faultyHook{f}) })
		return newStore(t, rdb)
	}

	f.PanicAt("Slots")
	require.NotPanics(t, func() {
		assert.ErrorContains(t, open().List(t.Context(), func(guard.State) bool { return true }), clienttest.PanicText)
	})
	f.PanicAt("info")
	found := open().Diagnose(t.Context())
	assert.True(t, slices.ContainsFunc(found, func(f guard.Finding) bool {
		return f.Err != nil && strings.Contains(f.Err.Error(), clienttest.PanicText)
	}), "%v", found)
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	t.Parallel()
	rdb := redis.NewClient(&redis.Options{Addr: clienttest.ClosedAddress(t), DialerRetries: 1})
	defer rdb.Close()
	clienttest.NothingToRelease(t, newStore(t, rdb))
}

// buggy is a hook that panics on demand.
type buggy struct {
	key   atomic.Pointer[string] // The next command that mentions this key panics.
	dials atomic.Bool            // Every dial panics.
}

func (b *buggy) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if b.dials.Load() {
			panic("a bug in a hook")
		}
		return next(ctx, network, addr)
	}
}

func (b *buggy) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if key := b.key.Load(); key != nil && strings.Contains(cmd.String(), *key) {
			b.key.Store(nil)
			panic("a bug in a hook")
		}
		return next(ctx, cmd)
	}
}

func (b *buggy) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// Requests go out on goroutines of the store's own too, where a panic ends the process.
// Each panic is aimed at a new name, because the hook also sees what the store sends in the
// background, such as the handshake of its subscription.
func TestAHookThatPanicsCostsOneCall(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t, redistest.Unhurried)
	hook := &buggy{}
	rdb.AddHook(hook)
	g := newGuard(t, rdb)
	for i := range 20 { // on the caller's goroutine, and on others
		name := g.Name(fmt.Sprint("x", i))
		key := leaseKey(name.String())
		hook.key.Store(&key)
		err := guard.Do(t.Context(), name, nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "a bug in a hook")
		eventually(t, "the Guard abandons the owner", func() bool { return len(rdb.Keys(t.Context(), key+":x:*").Val()) > 0 })
		require.NoError(t, guard.Do(t.Context(), name, nothing))
	}
}
