package guard_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// These tests send seeded streams of calls to one lock. Those of engine_queue_overload_test.go follow a single call.

type variation = func(*peak.Call, *rand.Rand)

func exponentialWork(c *peak.Call, r *rand.Rand) {
	c.Takes = time.Duration(r.ExpFloat64() * float64(peak.Work))
}

func rareSlowWork(c *peak.Call, r *rand.Rand) {
	c.Takes = 10 * time.Millisecond
	if r.IntN(10) == 0 {
		c.Takes = 910 * time.Millisecond
	}
}

func endlessWork(c *peak.Call, _ *rand.Rand) { c.Takes = time.Hour }

func everyCall(change func(*peak.Call)) variation {
	return func(c *peak.Call, _ *rand.Rand) { change(c) }
}

func oneCallIn(n int, change func(*peak.Call)) variation {
	return func(c *peak.Call, r *rand.Rand) {
		if r.IntN(n) == 0 {
			change(c)
		}
	}
}

func doForValue(ctx context.Context, n guard.Name, work func(context.Context) error) error {
	_, err := guard.Value(ctx, n, func(ctx context.Context) (int, error) { return 1, work(ctx) })
	return err
}

func redlockInMemory() guard.Store {
	store, err := redlock.New([]guard.Store{memstore.New(), memstore.New(), memstore.New()})
	if err != nil {
		panic(err)
	}
	return store
}

func TestAnOverloadedLockStaysUseful(t *testing.T) {
	tier.SlowUnderRace(t)
	const short = 30 * time.Second
	for name, row := range map[string]struct {
		load  peak.Load
		least float64 // It is the share of the time that has to go to work which finishes.
	}{
		"twice the capacity":      {peak.Load{Times: 2}, 0.9},
		"five times the capacity": {peak.Load{Times: 5}, 0.9},
		"ten times the capacity":  {peak.Load{Times: 10}, 0.9},
		"a hundred times":         {peak.Load{Times: 100, Lasts: 15 * time.Second}, 0.8},
		"one replica":             {peak.Load{Times: 5, Replicas: 1, Lasts: short}, 0.9},
		"ten replicas":            {peak.Load{Times: 5, Replicas: 10}, 0.9},
		"a Redlock":               {peak.Load{Times: 5, Lasts: short, Store: redlockInMemory}, 0.85},
		"work of any length":      {peak.Load{Times: 5, Vary: exponentialWork}, 0.8},
		"work that ends with a commit": {
			peak.Load{Times: 2, Vary: everyCall(func(c *peak.Call) { c.Tail = 10 * time.Millisecond })}, 0.9,
		},
		"work of 0.4 of the timeout": {
			peak.Load{Times: 5, Replicas: 1, Lasts: short, Timeout: 250 * time.Millisecond}, 0.85,
		},
		"hand-offs": {peak.Load{Times: 50, Replicas: 1, Lasts: 3 * time.Second, Vary: everyCall(func(c *peak.Call) {
			c.Takes, c.Timeout = c.Takes/20, c.Timeout/20
		})}, 0.9},
		"a kept lease": {peak.Load{Times: 10, Replicas: 1, Lasts: short, Options: []guard.Option{guard.Keep(time.Second)}, Vary: everyCall(func(c *peak.Call) {
			c.Takes /= 2
		})}, 0.9},
		"work that becomes slower": {peak.Load{Times: 10, Replicas: 1, Vary: everyCall(func(c *peak.Call) {
			if c.At < 3*time.Second {
				c.Takes /= 5
			}
		})}, 0.85},
		"a short peak": {peak.Load{Times: 10, Replicas: 1, Lasts: 4 * time.Second}, 0.9},
		"a peak behind a long holder": {peak.Load{Times: 25, Replicas: 1, Lasts: short, Vary: everyCall(func(c *peak.Call) {
			if c.At == 0 {
				c.Takes, c.Timeout = time.Hour, 3*time.Second
			}
		})}, 0.85},
		"a few distant deadlines": {
			peak.Load{Times: 5, Lasts: short, Vary: oneCallIn(20, func(c *peak.Call) { c.Timeout = time.Minute })}, 0.9,
		},
		"a holder that stalls": {peak.Load{Times: 10, Vary: everyCall(func(c *peak.Call) {
			if c.At/time.Second == 10 {
				c.Takes, c.Timeout = time.Hour, 4*time.Second
			}
		})}, 0.8},
	} {
		t.Run(name, func(t *testing.T) {
			result := row.load.Play(t, guard.Do)
			assert.GreaterOrEqual(t, result.Useful(), row.least)
			assert.Empty(t, result.Overtaken())
		})
	}
}

// withMargin stops the work 20 ms before the deadline, as a program does that leaves time for a rollback.
func withMargin(ctx context.Context, n guard.Name, work func(context.Context) error) error {
	return guard.Do(ctx, n, func(ctx context.Context) error {
		deadline, _ := ctx.Deadline()
		ctx, cancel := context.WithDeadline(ctx, deadline.Add(-20*time.Millisecond))
		defer cancel()
		return work(ctx)
	})
}

// hangingUpAfter cancels each call after that time, as a client does whose timeout the server does not know.
func hangingUpAfter(d time.Duration) peak.Verb {
	return func(ctx context.Context, n guard.Name, work func(context.Context) error) error {
		ctx, hangUp := context.WithCancel(ctx)
		defer time.AfterFunc(d, hangUp).Stop()
		return guard.Do(ctx, n, work)
	}
}

func TestAnOverloadedLockRecoversHoweverItsWorkEnds(t *testing.T) {
	for name, verb := range map[string]peak.Verb{
		"shortly before the deadline": withMargin,
		"when its client hangs up":    hangingUpAfter(peak.Timeout * 3 / 4),
		"with an error of its own": func(ctx context.Context, n guard.Name, work func(context.Context) error) error {
			return guard.Do(ctx, n, func(ctx context.Context) error { return cmp.Or(work(ctx), errors.New("sold out")) })
		},
	} {
		assert.GreaterOrEqual(t, peak.Load{Times: 10, Lasts: 30 * time.Second}.Play(t, verb).Useful(), 0.85, name)
	}
}

func TestAnOverloadedLockLeavesItsCallersTimeForALastStep(t *testing.T) {
	const lastStep = peak.Work / 2
	for _, replicas := range []int{1, 3} {
		load := peak.Load{Times: 10, Replicas: replicas, Lasts: 20 * time.Second}
		served := 0
		for _, o := range load.Play(t, guard.Do).Outcomes {
			if o.Finished && o.Ended+lastStep < o.At+o.Timeout {
				served++
			}
		}
		capacity := int(load.Lasts / peak.Work)
		assert.GreaterOrEqual(t, served, capacity*95/100, "%d replicas", replicas)
	}
}

// The queue cannot tell such work from work that needs more time, so fewer calls run, and each for longer.
func TestWorkThatAlwaysFailsAtItsDeadlineKeepsTheLockBusy(t *testing.T) {
	for name, row := range map[string]struct {
		verb     peak.Verb
		replicas int
	}{
		"on one replica":    {guard.Do, 1},
		"on three replicas": {guard.Do, 3},
		"with a margin":     {withMargin, 3},
	} {
		t.Run(name, func(t *testing.T) {
			load := peak.Load{Times: 5, Replicas: row.replicas, Lasts: 20 * time.Second, Vary: endlessWork}
			withRule := load.Play(t, row.verb)
			load.Options = []guard.Option{guard.Fair()}
			withoutRule := load.Play(t, row.verb)

			assert.NotEmpty(t, withRule.PassedOver())
			assert.Empty(t, withoutRule.PassedOver())
			assert.Empty(t, withRule.Overtaken())
			assert.Equal(t, load.Lasts, withoutRule.Busy())
			assert.Equal(t, load.Lasts, withRule.Busy())
			for _, o := range withRule.Outcomes {
				require.ErrorIs(t, o.Err, context.DeadlineExceeded)
				require.Equal(t, !o.Ran, errors.Is(o.Err, guard.ErrHeld), "the error says whether the work ran: %v", o.Err)
			}
		})
	}
}

// Without the rule, an overloaded lock cancels a slow call early and so serves many quick ones. Leaving time for each
// slow call would serve far fewer.
func TestAFewSlowCallsDoNotCostTheQuickOnesTheirTurn(t *testing.T) {
	tier.SlowUnderRace(t)
	someHang := func(c *peak.Call, r *rand.Rand) {
		c.Takes = 5 * time.Millisecond
		if r.IntN(5) == 0 {
			c.Takes = time.Hour
		}
	}
	for name, vary := range map[string]variation{"they hang": someHang, "they finish": rareSlowWork} {
		load := peak.Load{Times: 20, Replicas: 1, Lasts: 20 * time.Second, Vary: vary}
		withRule := load.Play(t, guard.Do)
		load.Options = []guard.Option{guard.Fair()}
		assert.NotEmpty(t, withRule.PassedOver(), name)
		assert.GreaterOrEqual(t, withRule.Finished(), load.Play(t, guard.Do).Finished(), name)
	}
}

// Half of the calls hang, as if one of two shards were down. Several cuts in a row then come by chance. If they raised
// the estimate, each call that hangs would block the lock for longer.
func TestManyCallsThatHangAreNotTakenForSlowWork(t *testing.T) {
	load := peak.Load{Times: 10, Replicas: 1, Lasts: 30 * time.Second, Vary: func(c *peak.Call, r *rand.Rand) {
		c.Takes = 20 * time.Millisecond
		if r.IntN(2) == 0 {
			c.Takes = time.Hour
		}
	}}
	withRule := load.Play(t, guard.Do)
	load.Options = []guard.Option{guard.Fair()}
	assert.Greater(t, withRule.Finished(), load.Play(t, guard.Do).Finished())
}

func TestAnOverloadedSemaphoreStaysUseful(t *testing.T) {
	tier.SlowUnderRace(t)
	const permits = 5
	for _, replicas := range []int{1, 3} {
		load := peak.Load{Times: 5 * permits, Replicas: replicas, Lasts: 30 * time.Second, Options: []guard.Option{guard.AtMost(permits)}}
		result := load.Play(t, guard.Do)
		assert.GreaterOrEqual(t, result.Useful()/permits, 0.9, "%d replicas", replicas)
		assert.Empty(t, result.Overtaken())
	}
}

func TestCallsThatAreNotStartedEndAtTheirDeadline(t *testing.T) {
	result := peak.Load{Times: 5, Lasts: 20 * time.Second}.Play(t, doForValue)
	passed := result.PassedOver()
	require.NotEmpty(t, passed)
	for _, o := range passed {
		require.Equal(t, o.At+peak.Timeout, o.Ended)
		for _, want := range []error{guard.ErrHeld, context.DeadlineExceeded, peak.ErrTimeout} {
			require.ErrorIs(t, o.Err, want)
		}
	}
}

func TestHalfTheTimeoutAsWaitPreventsEveryCut(t *testing.T) {
	result := peak.Load{Times: 10, Options: []guard.Option{guard.Wait(peak.Timeout / 2)}}.Play(t, guard.Do)
	assert.Zero(t, result.Cut())
	assert.Empty(t, result.PassedOver())
	assert.GreaterOrEqual(t, result.Useful(), 0.99)
}

func TestALockBelowItsCapacityFinishesAboutAsManyCallsAsWithoutTheRule(t *testing.T) {
	tier.SlowUnderRace(t)
	const long = 5 * time.Minute
	for name, load := range map[string]peak.Load{
		"steadily":                 {Times: 0.8, Lasts: long, Replicas: 1, Vary: exponentialWork},
		"with slow work":           {Times: 0.8, Lasts: long, Vary: rareSlowWork},
		"in bursts":                {Times: 0.5, Burst: 2 * time.Second},
		"in bursts on one replica": {Times: 0.5, Burst: 2 * time.Second, Replicas: 1, Vary: exponentialWork},
	} {
		withRule := load.Play(t, guard.Do)
		load.Options = []guard.Option{guard.Fair()}
		withoutRule := load.Play(t, guard.Do)
		assert.GreaterOrEqual(t, float64(withRule.Finished())/float64(withoutRule.Finished()), 0.95, name)
		assert.Less(t, withoutRule.Finished(), len(withoutRule.Outcomes), "%s: no call runs out of time", name)
	}
}

func TestNoCallIsPassedOver(t *testing.T) {
	overload := func(vary variation) peak.Load { return peak.Load{Times: 5, Lasts: 20 * time.Second, Vary: vary} }
	for name, row := range map[string]struct {
		load peak.Load
		verb peak.Verb
	}{
		"if the work ignores its context": {overload(everyCall(func(c *peak.Call) { c.Tail = c.Takes })), guard.Do},
		"if the work returns nil at its deadline": {overload(endlessWork), func(ctx context.Context, n guard.Name, work func(context.Context) error) error {
			return guard.Do(ctx, n, func(ctx context.Context) error { _ = work(ctx); return nil })
		}},
		"if callers hang up without a deadline": {overload(everyCall(func(c *peak.Call) { c.Timeout = 0 })), hangingUpAfter(peak.Timeout)},
		"with Fair":                             {overload(everyCall(func(c *peak.Call) { c.Options = []guard.Option{guard.Fair()} })), guard.Do},
		"among leaders":                         {overload(nil), guard.Lead},
		"in All": {overload(nil), func(ctx context.Context, n guard.Name, work func(context.Context) error) error {
			return guard.All(ctx, []guard.Name{n}, work)
		}},
		"in Acquire": {overload(nil), func(ctx context.Context, n guard.Name, work func(context.Context) error) error {
			lock, err := guard.Acquire(ctx, n)
			if err != nil {
				return err
			}
			defer lock.Release()
			return work(lock.Context())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			result := row.load.Play(t, row.verb)
			assert.Empty(t, result.PassedOver())
			unserved := func(o peak.Outcome) bool { return !o.Finished }
			assert.True(t, slices.ContainsFunc(result.Outcomes, unserved), "the load has no call that runs out of time")
		})
	}
}

func TestSomeCallsKeepTheirTurnWhileOthersArePassedOver(t *testing.T) {
	for name, change := range map[string]func(*peak.Call){
		"without a deadline":      func(c *peak.Call) { c.Timeout = 0 },
		"with a distant deadline": func(c *peak.Call) { c.Timeout = time.Minute },
		"with Fair":               func(c *peak.Call) { c.Options = []guard.Option{guard.Fair()} },
		"quick readers among writers": func(c *peak.Call) {
			c.Takes, c.Options = time.Millisecond, []guard.Option{guard.Shared()}
		},
	} {
		t.Run(name, func(t *testing.T) {
			result := peak.Load{Times: 5, Lasts: 30 * time.Second, Vary: oneCallIn(20, change)}.Play(t, guard.Do)
			passed := result.PassedOver()
			require.NotEmpty(t, passed)
			for _, o := range passed {
				require.Equal(t, peak.Timeout, o.Timeout)
				require.Empty(t, o.Options)
			}
			assert.Empty(t, result.Overtaken())
		})
	}
}
