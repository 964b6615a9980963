package redisstore_test

import (
	"context"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestAnUncontendedCallIsTwoRoundTrips(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	p := redistest.NewProxy(t, s.Addr())
	store := newStore(t, p.Client(t, redistest.Unhurried))
	redisstore.PostponeChecks(store)
	// By default a release is repeated if it has no answer after half a second, as can happen on a busy machine.
	g := newGuardOn(t, store, guard.ReleaseWithin(time.Minute))
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
	sent, run := map[string]int64{"evalsha": 200}, map[string]int64{"evalsha": 200, "get": 100, "time": 100, "set": 200, "del": 100}
	if release := nativeCommand(t, s); release != "" {
		sent, run = map[string]int64{"evalsha": 100, release: 100}, map[string]int64{"evalsha": 100, release: 100, "time": 100, "set": 200}
	}
	p.ResetCommands()
	s.ResetStats()
	for i := range 100 { // A second grant of one name within 64 µs would need two more writes for its token.
		require.NoError(t, guard.Do(t.Context(), g.Name("x", strconv.Itoa(i)), nothing))
	}
	assert.Equal(t, sent, p.Commands())
	assert.Equal(t, run, s.CommandStats())
}

// TestAnUncontendedCallAllocatesLittle is the promise; BenchmarkDo measures.
func TestAnUncontendedCallAllocatesLittle(t *testing.T) {
	rdb := redistest.Start(t).Client(t, redistest.Unhurried)
	g := newGuard(t, rdb)
	name, limit := g.Name("x"), 20.0
	for how, ctx := range map[string]context.Context{"background": context.Background(), "cancellable": t.Context()} {
		allocs := math.Inf(1)
		for range 200 { // others allocate too, and the race detector empties pools
			allocs = min(allocs, testing.AllocsPerRun(1, func() {
				if err := guard.Do(ctx, name, nothing); err != nil {
					t.Error(err)
				}
			}))
		}
		assert.LessOrEqual(t, allocs, limit, how)
		t.Logf("%s: %v allocations", how, allocs)
	}
}

func TestAnIdleLeaseIsRenewedOncePerInterval(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	p := redistest.NewProxy(t, s.Addr())
	seen := &recorder{}
	g := newGuard(t, p.Client(t, redistest.Unhurried), guard.TTL(1200*time.Millisecond), guard.Observe(seen))
	start := time.Now()
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		p.ResetCommands()
		time.Sleep(2000 * time.Millisecond)
		return ctx.Err()
	}))
	intervals := time.Since(start).Seconds() / 0.4
	require.Empty(t, seen.of(guard.RenewFailed))
	renewed := len(seen.of(guard.Renewed))
	assert.LessOrEqual(t, float64(renewed), intervals/0.9+1)
	assert.GreaterOrEqual(t, renewed, 3)
	assert.LessOrEqual(t, p.Commands()["evalsha"], int64(renewed+3), "and the release")
}

// Once nobody contends for a name any more, a lone caller pays two round trips again,
// as for any other name, and so does one who comes after a waiter has given up.
func TestAContendedNameCostsTwoRoundTripsAgain(t *testing.T) {
	t.Parallel()
	for how, inVain := range map[string]bool{"was handed over": false, "was waited for in vain": true} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			load(t, s.Client(t))
			p := redistest.NewProxy(t, s.Addr())
			a, b, stranger := newGuard(t, s.Client(t)), newGuard(t, s.Client(t)), newGuard(t, p.Client(t, redistest.Unhurried))
			held, err := guard.Acquire(t.Context(), a.Name("x"))
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			waiter := make(chan struct{})
			go func() {
				defer close(waiter)
				_ = guard.Do(ctx, b.Name("x"), nothing)
			}()
			isQueued(t, s.Client(t), "x", 1)
			if inVain {
				cancel()
				<-waiter
			}
			require.NoError(t, held.Release())
			<-waiter
			began := time.Now()
			for _, age := range []time.Duration{0, time.Second} {
				time.Sleep(time.Until(began.Add(age)))
				p.ResetCommands()
				const n = 100
				for range n {
					require.NoError(t, guard.Do(t.Context(), stranger.Name("x"), nothing))
				}
				sent := p.Commands()
				calls := sent["evalsha"] + sent["delex"] + sent["delifeq"]
				t.Logf("%d calls for %d locks after %v", calls, n, age)
				assert.LessOrEqual(t, calls, int64(2.05*n), "after %v", age)
			}
		})
	}
}
