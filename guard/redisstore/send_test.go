package redisstore_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// SCRIPT FLUSH at any moment must not be seen by anybody.
func TestVanishedScriptsAreSentAgain(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	const ttl = 2 * time.Second
	a, b := newGuard(t, rdb, guard.TTL(ttl)), newGuard(t, rdb, guard.TTL(ttl))
	ctx, stop := context.WithCancel(t.Context())
	var flusher, work sync.WaitGroup
	flusher.Go(func() {
		for ctx.Err() == nil {
			_ = rdb.ScriptFlush(context.Background()).Err()
			time.Sleep(2 * time.Millisecond)
		}
	})
	var oracle redistest.Oracle
	for i := range 32 {
		g := []*guard.Guard{a, b}[i%2]
		work.Go(func() {
			for j := range 8 {
				name := fmt.Sprint("n", (i/2+j)%6)
				err := guard.Do(t.Context(), g.Name(name), func(ctx context.Context) error {
					defer oracle.Enter(name)()
					time.Sleep(time.Duration(j%3) * time.Millisecond)
					return ctx.Err()
				})
				assert.NoError(t, err)
			}
		})
	}
	work.Go(func() { // This work outlasts its TTL, so it depends on renewals.
		assert.NoError(t, guard.Do(t.Context(), a.Name("long"), func(ctx context.Context) error {
			time.Sleep(ttl * 7 / 6)
			return ctx.Err()
		}))
	})
	work.Wait()
	stop()
	flusher.Wait()
	assert.Equal(t, 1, oracle.Max())
	nothingLeft(t, s, "")
}

// One flush costs one more command per script, and a grant sent as EVAL is one
// grant.
func TestAVanishedScriptCostsOneMoreCommand(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, redistest.Unhurried)
	store := newStore(t, rdb)
	redisstore.PostponeChecks(store)
	redisstore.ReleaseByScript(store)
	l := acquire(t, store, request("warm"))
	l, err := store.Renew(t.Context(), l)
	require.NoError(t, err)
	require.NoError(t, store.Release(t.Context(), l))
	flush := func() {
		require.NoError(t, rdb.ScriptFlush(t.Context()).Err())
		s.ResetStats()
	}
	costs := func(what string) {
		t.Helper()
		stats := s.CommandStats()
		assert.EqualValues(t, 1, stats["eval"], what)
		assert.EqualValues(t, 1, stats["evalsha"], what)
	}
	flush()
	l = acquire(t, store, request("x"))
	costs("acquire")
	assert.Equal(t, fmt.Sprint(int64(l.Token)), value(t, rdb, fenceKey("x")))
	flush()
	l, err = store.Renew(t.Context(), l)
	require.NoError(t, err)
	costs("renew")
	flush()
	require.NoError(t, store.Release(t.Context(), l))
	costs("release")
	s.ResetStats()
	require.NoError(t, store.Release(t.Context(), acquire(t, store, request("y"))))
	assert.EqualValues(t, 1, s.CommandStats()["eval"], "acquire only: release is known again")
}

// Many callers share a pipeline; some of its scripts are known, some are not.
func TestVanishedScriptsInAPipeline(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	p := redistest.NewProxy(t, s.Addr())
	slow := newStore(t, p.Client(t))
	p.Delay(5*time.Millisecond, 5*time.Millisecond)
	for range 3 {
		require.NoError(t, rdb.ScriptFlush(t.Context()).Err())
		require.NoError(t, rdb.ScriptLoad(t.Context(), source(t, "acquire")).Err())
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() {
				l, err := slow.Acquire(t.Context(), request(fmt.Sprint("p", i)))
				if !assert.NoError(t, err) {
					return
				}
				l, err = slow.Renew(t.Context(), l)
				assert.NoError(t, err)
				assert.NoError(t, slow.Release(t.Context(), l))
			})
		}
		wg.Wait()
	}
	nothingLeft(t, s, "p")
}

func TestARestartThatKeepsTheDataIsNoticedByNobody(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--appendonly", "yes", "--appendfsync", "always")
	rdb := s.Client(t)
	g := newGuard(t, rdb, guard.TTL(3*time.Second))
	var last atomic.Int64
	err := guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		before := value(t, rdb, leaseKey("x"))
		s.Restart()
		assert.Equal(t, before, value(t, rdb, leaseKey("x")))
		select {
		case <-ctx.Done():
		case <-time.After(3100 * time.Millisecond):
		}
		last.Store(int64(pttl(t, rdb, leaseKey("x"))))
		return ctx.Err()
	})
	require.NoError(t, err)
	assert.Positive(t, last.Load())
	assert.Empty(t, value(t, rdb, leaseKey("x")), "released")
}

// handOvers has two processes take a name from each other, and returns the median time
// of a change.
func handOvers(t *testing.T, a, b *guard.Guard) time.Duration {
	t.Helper()
	const changes = 10
	var all []time.Duration
	for range changes {
		held, err := guard.Acquire(t.Context(), a.Name("x"))
		require.NoError(t, err)
		var released time.Time
		time.AfterFunc(100*time.Millisecond, func() { released = time.Now(); _ = held.Release() })
		next, err := guard.Acquire(t.Context(), b.Name("x"))
		require.NoError(t, err)
		all = append(all, time.Since(released))
		require.NoError(t, next.Release())
		a, b = b, a
	}
	slices.Sort(all)
	return all[changes/2]
}

// A managed Cluster refuses the messages of scripts. Then the client sends them, and
// nobody has to find out by asking that the name is free.
func TestWhatAScriptMayNotPublishTheClientPublishes(t *testing.T) {
	redistest.Binary(t) // Its servers start in another goroutine, which cannot skip this test.
	tier.ReleaseOnly(t, "only a bound on real time shows its fault")
	undo := redisstore.BreakPublish()
	defer undo()
	for name, client := range map[string]func() redis.UniversalClient{
		"single":  func() redis.UniversalClient { return redistest.Start(t).Client(t) },
		"cluster": func() redis.UniversalClient { return redistest.Cluster(t).Client(t) },
	} {
		t.Run(name, func(t *testing.T) {
			rdb := client()
			a, b := newGuard(t, rdb, guard.Keep(time.Second)), newGuard(t, rdb)
			assert.Less(t, handOvers(t, a, b), 40*time.Millisecond, "without a message it takes 100 ms")
			for range 100 {
				require.NoError(t, guard.Do(t.Context(), a.Name("x"), nothing))
			}
			start := time.Now()
			require.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
			assert.Less(t, time.Since(start), 500*time.Millisecond, "without a message a kept name takes a second")
		})
	}
}

// What the user's client does with every command, such as tracing, it does with
// ours too.
func TestTheClientsHooksSeeEveryCommand(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	rdb := s.Client(t)
	h := &hook{keys: map[string]bool{}, channels: map[string]bool{}}
	rdb.AddHook(h)
	g := newGuard(t, rdb)
	for i := range 3 {
		require.NoError(t, guard.Do(t.Context(), g.Name(fmt.Sprint(i)), nothing))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	assert.GreaterOrEqual(t, h.calls, 6)
}
