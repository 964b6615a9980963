package guard_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
	"github.com/holdfast-go/holdfast/retry"
)

// Each call is made twice at the same time: in the crowd, and alone with a Guard and a store of its own.
func TestEachCallOfACrowdGivesUpWhenItWouldAlone(t *testing.T) {
	tier.SlowUnderRace(t)
	compared := 0
	for seed := range tier.Size(uint64(150)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble(t, func(t *testing.T) { compared += playCrowd(t, dice{rand.New(rand.NewPCG(seed, 0))}) })
		})
	}
	t.Logf("%d calls gave up", compared)
	assert.Greater(t, compared, tier.Size(5000))
}

func playCrowd(t *testing.T, d dice) (compared int) {
	t.Helper()
	s, callers := d.script(), 1+d.IntN(100)
	arrivals := []time.Duration{1, 100 * time.Millisecond, 10 * time.Second}[d.IntN(3)]
	shared := newGuard(t, s.store())
	inCrowd, alone, jittered := make([]callEnd, callers), make([]callEnd, callers), make([]bool, callers)
	var all sync.WaitGroup
	for i := range callers {
		arrival, options, own := d.upTo(arrivals), d.options(s), newGuard(t, s.store())
		jittered[i] = options == nil
		call := func(g *guard.Guard) callEnd {
			time.Sleep(arrival)
			err := guard.Do(t.Context(), g.With(options...).Name("a"), nothing)
			return callEnd{err, time.Since(s.start)}
		}
		all.Go(func() { inCrowd[i] = call(shared) })
		all.Go(func() {
			alone[i] = call(own)
			assert.NoError(t, own.Close(t.Context()))
		})
	}
	all.Wait()
	require.NoError(t, shared.Close(t.Context()))

	for i, want := range alone {
		got := inCrowd[i]
		byChance := jittered[i] && !s.held && (want.at-s.outages[0].until).Abs() < 300*time.Millisecond && want.at > 29*time.Second
		if byChance || want.err != nil && (s.recoversNear(want.at) || s.recoversNear(got.at-s.latency)) {
			continue
		}
		if want.err == nil {
			assert.NoError(t, got.err, "call %d of %+v", i, s)
			continue
		}
		compared++
		assert.Error(t, got.err, "call %d of %+v", i, s)
		assert.Equal(t, errors.Is(want.err, guard.ErrHeld), errors.Is(got.err, guard.ErrHeld), "call %d: %v", i, got.err)
		assert.LessOrEqual(t, (got.at - want.at).Abs(), s.latency, "call %d ended at %v, alone at %v: %+v", i, got.at, want.at, s)
	}
	return compared
}

func TestAnOutageBringsNoStormOfRequests(t *testing.T) {
	tier.SlowUnderRace(t)
	requests := func(t *testing.T, waiters int, arrivals time.Duration, options []guard.Option) (sent int32) {
		t.Helper()
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.mode.Store(refuses)
			g := newGuard(t, store, options...)
			var all sync.WaitGroup
			for i := range waiters {
				all.Go(func() {
					time.Sleep(arrivals * time.Duration(i) / time.Duration(waiters))
					assert.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
				})
			}
			time.Sleep(10 * time.Second)
			sent = store.acquires.Load()
			store.mode.Store(passes)
			all.Wait()
			require.NoError(t, g.Close(t.Context()))
		})
		return sent
	}
	for name, options := range map[string][]guard.Option{"default": nil, "a schedule for each": {guard.Backoff(retry.Default)}} {
		for _, arrivals := range []time.Duration{0, 10 * time.Second} {
			t.Run(fmt.Sprintf("%s, arriving within %v", name, arrivals), func(t *testing.T) {
				few, many := requests(t, 10, arrivals, options), requests(t, 1000, arrivals, options)
				t.Logf("10 waiters: %d requests, 1,000 waiters: %d", few, many)
				assert.LessOrEqual(t, many, 2*few)
			})
		}
	}
}
