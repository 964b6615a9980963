package guard_test

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

func TestWhichScheduleEndsTheWaitForAHolder(t *testing.T) {
	for name, row := range map[string]struct {
		redlock         bool
		options         []guard.Option
		here, elsewhere time.Duration // The wait ends then, behind a holder of the same Guard or of another.
	}{
		"WaitBy on a Redlock":      {true, []guard.Option{guard.WaitBy(threeTries)}, threeTriesTake, threeTriesTake},
		"WaitBy":                   {false, []guard.Option{guard.WaitBy(threeTries)}, threeTriesTake, threeTriesTake},
		"WaitBy for a permit":      {false, []guard.Option{guard.WaitBy(threeTries), guard.AtMost(1)}, threeTriesTake, threeTriesTake},
		"WaitBy with one attempt":  {false, []guard.Option{guard.WaitBy(threeTries.Attempts(1))}, 0, 0},
		"WaitBy and a short Wait":  {false, []guard.Option{guard.WaitBy(threeTries), guard.Wait(time.Second)}, time.Second, time.Second},
		"Backoff":                  {false, []guard.Option{guard.Backoff(threeTries)}, time.Minute, time.Minute},
		"Backoff on a Redlock":     {true, []guard.Option{guard.Backoff(threeTries)}, time.Minute, time.Minute},
		"both on a Redlock":        {true, []guard.Option{guard.WaitBy(threeTries), guard.Backoff(threeTries.Attempts(1))}, threeTriesTake, threeTriesTake},
		"the default on a Redlock": {true, nil, time.Minute, time.Minute},
	} {
		for place, local := range map[string]bool{"here": true, "elsewhere": false} {
			t.Run(name+", held "+place, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := memoryStore(t, row.redlock)
					g, holder := newGuard(t, store, guard.Wait(time.Minute)).With(row.options...), newGuard(t, store)
					after := row.elsewhere
					if local {
						holder, after = g, row.here
					}
					lock, err := guard.Acquire(t.Context(), holder.Name("a"))
					require.NoError(t, err)
					var ends []<-chan callEnd
					for range 40 {
						ends = append(ends, startCall(t, g.Name("a")))
						time.Sleep(7 * time.Millisecond)
					}
					for _, end := range ends {
						(<-end).is(t, guard.ErrHeld, after)
					}
					require.NoError(t, lock.Release())
					require.NoError(t, g.Close(t.Context()))
				})
			})
		}
	}
}

func TestAReleaseWakesAWaiterInThePauseOfWaitBy(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		lease := rival(t, store.Store, "a", time.Hour)
		end := startCall(t, newGuard(t, store, guard.WaitBy(threeTries)).Name("a"))
		time.Sleep(700 * time.Millisecond)
		require.NoError(t, store.Release(t.Context(), lease))
		(<-end).is(t, nil, 700*time.Millisecond)
		assert.EqualValues(t, 2, store.acquires.Load(), "a waiter that will be notified does not poll")
	})
}

func TestWaitByIsTheScheduleOfAnOutageUnlessBackoffIsSet(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.mode.Store(refuses)
		g, waitBy, twoTries := newGuard(t, store), guard.WaitBy(threeTries), guard.Backoff(threeTries.Attempts(2))
		(<-startCall(t, g.With(waitBy).Name("a"))).is(t, guard.ErrUnavailable, threeTriesTake)
		(<-startCall(t, g.With(waitBy, twoTries).Name("a"))).is(t, guard.ErrUnavailable, threeTriesTake/2)
		(<-startCall(t, g.With(twoTries, waitBy).Name("a"))).is(t, guard.ErrUnavailable, threeTriesTake/2)
		store.mode.Store(passes)
		require.NoError(t, g.Close(t.Context()))
	})
}

// flapping is a store on which every other request fails, and the others find the name held for a minute more.
func flapping(wake <-chan struct{}) *faults {
	store := newFaults()
	store.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
		if store.acquires.Load()%2 == 0 {
			return guard.Lease{}, broken()
		}
		return guard.Lease{}, &guard.HeldError{RetryIn: time.Minute, Wake: wake}
	}
	return store
}

func TestAScheduleBeginsAnewWithEachOutage(t *testing.T) {
	for _, policy := range []retry.Policy{threeTries, retry.Constant(time.Second).Elapsed(30 * time.Second)} {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, flapping(make(chan struct{})), guard.Backoff(policy), guard.Wait(10*time.Minute))
			(<-startCall(t, g.Name("a"))).is(t, guard.ErrHeld, 10*time.Minute)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestAFlappingStoreDoesNotRenewTheScheduleForTheHolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, flapping(nil), guard.WaitBy(threeTries), guard.Wait(time.Minute))
		(<-startCall(t, g.Name("a"))).is(t, guard.ErrHeld, 2*threeTriesTake)
		require.NoError(t, g.Close(t.Context()))
	})
}

// pausing returns a Guard with one call that has just begun a pause of a minute in an outage.
func pausing(t *testing.T) (*faults, *guard.Guard, <-chan callEnd) {
	t.Helper()
	store := newFaults()
	store.mode.Store(refuses)
	g := newGuard(t, store)
	return store, g, startCall(t, g.With(guard.Backoff(retry.Constant(time.Minute).Attempts(4)), guard.Wait(time.Hour)).Name("a"))
}

func TestLongPausesAreKept(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, _, end := pausing(t)
		time.Sleep(90 * time.Second)
		store.mode.Store(passes)
		(<-end).is(t, nil, 2*(time.Minute+time.Millisecond))
		assert.EqualValues(t, 3, store.acquires.Load())
	})
}

func TestNoCallFailsWithAnOutageFromBeforeItBegan(t *testing.T) {
	for name, option := range map[string]guard.Option{
		"no limit":     guard.Fair(),
		"NoWait":       guard.NoWait(),
		"a short Wait": guard.Wait(10 * time.Millisecond),
		"one attempt":  guard.Backoff(threeTries.Attempts(1)),
		"long pauses":  guard.Backoff(retry.Constant(time.Hour)),
	} {
		for _, after := range []time.Duration{0, 40 * time.Second} {
			bubble(t, func(t *testing.T) {
				store, g, first := pausing(t)
				time.Sleep(after)
				store.mode.Store(passes)
				end := <-startCall(t, g.With(option).Name("a"))
				assert.NotErrorIs(t, end.err, guard.ErrUnavailable, name)
				assert.LessOrEqual(t, end.at, 250*time.Millisecond, name)
				(<-first).is(t, nil, after+end.at)
			})
		}
	}
}

func TestACancelledCallDoesNotReportAnEarlierOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, g, first := pausing(t)
		store.mode.Store(passes)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		err := guard.Do(ctx, g.Name("a"), nothing)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, guard.ErrUnavailable)
		require.NoError(t, (<-first).err)
	})
}

func TestTheFailureOfAnOlderRequestDoesNotEndACall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := script{start: time.Now(), latency: 100 * time.Millisecond, outages: []downtime{{0, 10 * time.Millisecond}}}
		n := newGuard(t, s.store(), guard.NoWait()).Name("a")
		first := startCall(t, n)
		time.Sleep(50 * time.Millisecond)
		(<-startCall(t, n)).is(t, nil, 150*time.Millisecond)
		(<-first).is(t, guard.ErrUnavailable, 100*time.Millisecond)
	})
}

func TestACrowdWithShortPausesWakesUpRarelyAndEndsInTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const waiters, pause, limit = 3000, 9 * time.Millisecond, 3 * time.Second
		g := newGuard(t, memstore.New())
		lock, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		var looks atomic.Int64
		wait := func(policy retry.Policy) time.Duration {
			began := time.Now()
			assert.ErrorIs(t, guard.Do(polledContext{t.Context(), &looks}, g.With(guard.WaitBy(policy)).Name("a"), nothing), guard.ErrHeld)
			return time.Since(began)
		}
		var all sync.WaitGroup
		for range waiters / 2 {
			all.Go(func() { assert.Equal(t, limit, wait(retry.Constant(pause).Attempts(301))) })
			all.Go(func() {
				took := wait(retry.Constant(pause).Elapsed(limit))
				assert.GreaterOrEqual(t, took, limit)
				assert.LessOrEqual(t, took, limit+waiters*100*time.Microsecond)
			})
		}
		all.Wait()
		assert.Less(t, looks.Load(), int64(20*waiters), "each call has 300 pauses")
		require.NoError(t, lock.Release())
	})
}

// Quick failures say nothing about how long an attempt takes once the store has fallen silent.
func TestACallKeepsItsAttemptsWhileARefusingStoreFreezes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.mode.Store(refuses)
		n := newGuard(t, store, guard.Wait(time.Hour)).Name("a")
		first, second := startCall(t, n), startCall(t, n.With(guard.Backoff(retry.Constant(time.Second).Attempts(6))))
		store.mode.Store(frozen)
		time.Sleep(35 * time.Second)
		store.mode.Store(passes)
		require.NoError(t, (<-first).err)
		require.NoError(t, (<-second).err)
	})
}

func TestAShortDeadlineShowsAnOutageOnlyWhileThatGoesOn(t *testing.T) {
	for name, row := range map[string]struct {
		deadline, failsAfter time.Duration
		recovered            bool
	}{
		"a failure fits into it":    {11 * time.Millisecond, 10 * time.Millisecond, false},
		"a failure outlasts it":     {50 * time.Millisecond, 400 * time.Millisecond, false},
		"the store answers in time": {5 * time.Millisecond, 400 * time.Millisecond, true},
	} {
		bubble(t, func(t *testing.T) {
			var down atomic.Bool
			store := newFaults()
			store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				if down.Load() {
					time.Sleep(row.failsAfter)
					return guard.Lease{}, broken()
				}
				time.Sleep(10 * time.Millisecond)
				return store.Store.Acquire(ctx, r)
			}
			g := newGuard(t, store)
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
			down.Store(true)
			startCall(t, g.With(guard.WaitBy(retry.Constant(time.Hour))).Name("a"))
			time.Sleep(row.failsAfter + time.Millisecond)
			down.Store(!row.recovered)

			ctx, cancel := context.WithTimeout(t.Context(), row.deadline)
			defer cancel()
			err := guard.Do(ctx, g.Name("a"), nothing)
			assert.Equal(t, !row.recovered, errors.Is(err, guard.ErrUnavailable), "%s: %v", name, err)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestACallThatSleepsThroughAttemptsStillSeesARecovery(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.Backoff(retry.Constant(10*time.Millisecond)))
		lock, err := guard.Acquire(t.Context(), g.Name("hot"))
		require.NoError(t, err)
		for range 7000 {
			go func() { _ = guard.Do(t.Context(), g.Name("hot"), nothing) }()
		}
		synctest.Wait()
		store.mode.Store(refuses)
		startCall(t, g.Name("a").Wait(50*time.Millisecond))
		second := startCall(t, g.Name("a").Wait(500*time.Millisecond))
		time.Sleep(100 * time.Millisecond)
		store.mode.Store(passes)
		assert.NoError(t, (<-second).err)
		require.NoError(t, lock.Release())
	})
}

type badBackoff func()

func (b badBackoff) NextBackOff() time.Duration { b(); return 0 }
func (badBackoff) Reset()                       {}

// A retry policy runs on its caller's goroutine. A panic ends the schedule, and runtime.Goexit ends the
// goroutine. Neither may end the process, block the Guard or leave the call in its queue.
func TestABadRetryPolicyCostsItsOwnCallsOnly(t *testing.T) {
	bug := func() { panic("a bug") }
	for name, row := range map[string]struct {
		policy retry.Policy
		want   error
	}{
		"panics at the start": {func() retry.Backoff { bug(); return nil }, guard.ErrHeld},
		"panics later":        {func() retry.Backoff { return badBackoff(bug) }, guard.ErrHeld},
		"exits at the start":  {func() retry.Backoff { runtime.Goexit(); return nil }, errNotReturned},
		"exits later":         {func() retry.Backoff { return badBackoff(runtime.Goexit) }, errNotReturned},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				poll(store)
				g := newGuard(t, store)
				bad := g.Class("bad", guard.WaitBy(row.policy))
				rival(t, store, "bad/a", time.Minute)
				good := startCall(t, g.Class("bad").Name("a"))
				results := []error{errNotReturned, errNotReturned, errNotReturned}
				var all sync.WaitGroup
				for i := range results {
					all.Go(func() { results[i] = guard.Do(t.Context(), bad.Name("a"), nothing) })
				}
				all.Wait()
				for _, err := range results {
					assert.ErrorIs(t, err, row.want)
				}
				require.NoError(t, guard.Do(t.Context(), g.Name("b"), nothing))
				require.NoError(t, (<-good).err, "a call for the same name with another policy")
				assert.Zero(t, guard.Queues(g))
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

func TestLongPausesDoNotHideAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.mode.Store(refuses)
		g := newGuard(t, f, guard.Backoff(retry.Constant(time.Hour)))
		start := time.Now()
		err := guard.Do(t.Context(), g.Name("a"), nothing)
		t.Logf("after %v: %v", time.Since(start), err)
		if time.Since(start) > 40*time.Second {
			t.Error("told after more than 30 s")
		}
		_ = g.Close(t.Context())
	})
}

// It once overflowed, and a store that was down was asked without a break.
func TestTheLongestPauseIsAPause(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			if f.acquires.Load() > 1000 {
				return guard.Lease{}, errors.New("the test has seen enough")
			}
			return guard.Lease{}, broken()
		}
		g := newGuard(t, f, guard.Wait(time.Second), guard.Backoff(retry.Constant(math.MaxInt64)))
		_ = guard.Do(t.Context(), g.Name("a"), nothing)
		if n := f.acquires.Load(); n > 2 {
			t.Errorf("asked %d times in what should have been one pause", n)
		}
		_ = g.Close(t.Context())
	})
}

func TestWithoutWakeTheSchedulePolls(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		poll(store)
		runs := 0
		policy := func() retry.Backoff { runs++; return retry.Constant(100 * time.Millisecond)() }
		g := newGuard(t, store, guard.WaitBy(policy))
		rival(t, store.Store, "a", 950*time.Millisecond)
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.Equal(t, 951*time.Millisecond, time.Since(start), "the last pause is cut to what is left of the lease")
		assert.Equal(t, int32(11), store.acquires.Load())
		assert.Equal(t, 1, runs, "one run for each acquisition")
		require.NoError(t, g.Close(t.Context()))
	})
}
