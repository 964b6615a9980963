package redisstore_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestALateRequestWhoseCopyWasRefusedLeavesNoLease(t *testing.T) {
	t.Parallel()
	for kind, opts := range map[string][]guard.Option{"exclusive": nil, "permit": {guard.AtMost(2)}} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			server, admin, rdb := user(t, documentedRights(t, "")...)
			late := link.StartLate(t, server.Addr())
			delayed := redistest.ClientAt(t, late.Addr(), func(o *redis.Options) {
				o.Username, o.Password, o.DisableIdentity = "app", "secret", true
			})
			clienttest.LateRequestLeavesNoLease(t, late, newStore(t, delayed), newStore(t, rdb), opts...)
			assert.Empty(t, denials(t, admin))
		})
	}
}

func TestALateRequestAfterAnOutageLeavesNoLease(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	late := link.StartLate(t, server.Addr())
	delayed, direct := redistest.ClientAt(t, late.Addr()), redistest.ClientAt(t, server.Addr())
	clienttest.LateRequestAfterAnOutageLeavesNoLease(t, late, newStore(t, delayed), newStore(t, direct))
}

func TestOnlyKnownRepliesProveThatARequestDidNotRun(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for reply, didNotRun := range map[string]bool{
		"LOADING Redis is loading the dataset in memory":        true,
		"READONLY You can't write against a read only replica.": true,
		"ERR max number of clients reached":                     true,
		"ERR This Redis command is not allowed from script":     true,
		"ERR Error running script: -READONLY You can't write":   true,
		"ERR Connection timed out":                              false,
		"upstream failure":                                      false,
		"TIMEOUT no answer from the shard":                      false,
	} {
		p := redistest.NewProxy(t, server.Addr())
		p.Answer(redistest.Match{Command: "EVALSHA EVAL", Times: -1}, "-"+reply)
		_, err := newStore(t, p.Client(t, redistest.Unhurried)).Acquire(t.Context(), request("x"))
		require.ErrorContains(t, err, reply)
		assert.Equal(t, didNotRun, storekit.IsNeverSent(err), reply)
	}
}

func TestAGrantThatAProxyReportsAsAnErrorIsReusedOrReleased(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]error{0: guard.ErrUnavailable, 20 * time.Second: nil} {
		server := backend(t)
		var failed atomic.Bool
		proxy := scriptProxy(t, func(tag string, args []any) (string, error) {
			text, err := server.Do(context.Background(), args...).Text()
			if tag == "x" && !failed.Swap(true) {
				return "", errors.New("upstream failure")
			}
			return text, err
		})
		g := newGuard(t, redistest.ClientAt(t, proxy, redistest.Unhurried), guard.TTL(time.Hour))
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("x").Wait(wait), nothing), want)
		require.NoError(t, g.Close(t.Context()))
		assert.Empty(t, value(t, server, leaseKey("x")))
	}
}

func TestAGrantWhoseAnswerCannotBeParsedIsReleased(t *testing.T) {
	t.Parallel()
	for name, permits := range map[string][]guard.Option{"exclusive": nil, "permit": {guard.AtMost(2)}} {
		t.Run(name, func(t *testing.T) {
			server := backend(t)
			proxy := scriptProxy(t, func(_ string, args []any) (string, error) {
				text, err := server.Do(context.Background(), args...).Text()
				if strings.HasPrefix(text, "G ") {
					return "OK", nil
				}
				return text, err
			})
			g := newGuard(t, redistest.ClientAt(t, proxy, redistest.Unhurried), guard.TTL(time.Hour)).With(permits...)
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("x").Wait(0), unreached(t)), guard.ErrUnavailable)
			require.NoError(t, g.Close(t.Context()))
			assert.Zero(t, server.Exists(t.Context(), leaseKey("x")).Val())
		})
	}
}

// The first script grants the lease, but its answer is lost. Its copy refers to the second script, which is rejected.
func TestARejectedCopyDoesNotHideTheGrantOfTheOriginal(t *testing.T) {
	t.Parallel()
	_, direct, p, store := proxiedStore(t)
	p.SwallowAndCut(call(t, "acquire"))
	p.Answer(every(call(t, "acquire_or_queue")), "-BUSY Redis is busy running a script")
	g := guardOn(t, store)
	require.ErrorIs(t, guard.Do(t.Context(), g.Name("x").Wait(0), unreached(t)), guard.ErrUnavailable)
	require.NoError(t, g.Close(t.Context()))
	assert.Empty(t, value(t, direct, leaseKey("x")))
}

func TestAScriptThatLacksARightAfterItsGrantLeavesNoPermit(t *testing.T) {
	t.Parallel()
	_, admin, rdb := user(t, append(documentedRights(t, ""), "-pexpire")...)
	g := newGuard(t, rdb, guard.AtMost(2))
	require.ErrorIs(t, guard.Do(t.Context(), g.Name("x"), unreached(t)), guard.ErrUnavailable)
	assert.Zero(t, admin.Exists(t.Context(), leaseKey("x")).Val())
}

func TestASharedCallThatAProxyFailsMayHaveRun(t *testing.T) {
	t.Parallel()
	server, p, store, _ := bunches(t)
	names := []string{"a", "b"}
	for _, name := range names {
		acquire(t, newStore(t, server.Client(t)), request(name))
	}
	p.Answer(call(t, "acquire"), "-upstream failure")
	together(t, store, len(names), func(i int) {
		_, err := store.Acquire(t.Context(), request(names[i]))
		assert.True(t, storekit.IsMaybeGranted(err))
		assert.ErrorIs(t, err, guard.ErrHeld)
	})
}

// open is a hook that logs errors and goes on without Redis, as caches want it.
type open struct{ breaker }

func (*open) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { _ = next(ctx, cmd); return nil }
}

func TestAnAnswerThatAHookHidesIsNoRefusal(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	link := redistest.NewProxy(t, s.Addr())
	rdb := link.Client(t, redistest.Unhurried)
	rdb.AddHook(&open{})
	g := newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), g.Name("y"), nothing))
	link.SwallowAndCut(call(t, "acquire"))
	_, err := guard.Try(t.Context(), g.Name("x"), nothing)
	require.Error(t, err)
	require.NoError(t, g.Close(t.Context()), "nothing is left")
	assert.Empty(t, value(t, s.Client(t), leaseKey("x")), "what may have been granted is undone")
}
