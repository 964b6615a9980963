package guard_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/retry"
)

// passOver returns when a call for n has just been passed over for a later one, whose work takes so long.
func passOver(ctx context.Context, t *testing.T, g *guard.Guard, n guard.Name, work time.Duration) (late, next *timedCall) {
	t.Helper()
	holder := overloadUntilCollapse(t, g)
	late = startTimedCall(ctx, n, 0)
	time.Sleep(passedAfter)
	next = startTimedCall(guard.WithTrace(t.Context(), "next"), g.With(guard.Label("next")).Name("x"), work)
	require.NoError(t, holder.Release())
	synctest.Wait()
	return late, next
}

func TestACallThatIsPassedOverEndsAsAnyOtherWait(t *testing.T) {
	const limit = passedAfter + 40*time.Millisecond
	for name, row := range map[string]struct {
		options []guard.Option
		took    time.Duration
	}{
		"at its deadline":           {took: peak.Timeout},
		"at its Wait":               {[]guard.Option{guard.Wait(limit)}, limit},
		"at the end of its WaitBy":  {[]guard.Option{guard.WaitBy(retry.Constant(19 * time.Millisecond).Attempts(99))}, limit},
		"at a deadline in a pause":  {[]guard.Option{guard.WaitBy(retry.Constant(time.Minute))}, peak.Timeout},
		"not at the end of Backoff": {[]guard.Option{guard.Backoff(retry.Constant(time.Millisecond).Attempts(2))}, peak.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g, seen := newGuard(t, newFaults()), &recorder{}
				late, next := passOver(t.Context(), t, g, g.With(row.options...).With(guard.Observe(seen)).Name("x"), peak.Work)
				late.wait()
				next.wait()

				require.NoError(t, next.err)
				assert.False(t, late.ran)
				assert.Equal(t, row.took, late.took)
				var held *guard.HeldError
				require.ErrorAs(t, late.err, &held)
				assert.Equal(t, "next", held.Holder)
				assert.Equal(t, row.took, held.Waited)
				if row.took == peak.Timeout {
					assert.ErrorIs(t, late.err, peak.ErrTimeout)
				} else {
					assert.NotErrorIs(t, late.err, context.DeadlineExceeded)
				}
				outcome := seen.last(t)
				assert.Equal(t, guard.ResultTimeout, outcome.Result)
				assert.NotNil(t, outcome.Blocker)
			})
		})
	}
}

func TestACallThatIsPassedOverDoesNotRunWhenTheLockBecomesFree(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		late, next := passOver(t.Context(), t, g, g.Name("x"), 0)
		next.wait()
		assert.Zero(t, guard.Queues(g))
		late.wait()
		assert.False(t, late.ran)
		assert.Equal(t, peak.Timeout, late.took)
		assert.ErrorIs(t, late.err, guard.ErrHeld)
	})
}

func TestALateCallRunsIfNoCallHasTimeForItsWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		holder := overloadUntilCollapse(t, g)
		first, second := startTimedCall(t.Context(), g.Name("x"), 0), startTimedCall(t.Context(), g.Name("x"), 0)
		time.Sleep(passedAfter)
		require.NoError(t, holder.Release())
		first.wait()
		second.wait()
		assert.NoError(t, first.err)
		assert.NoError(t, second.err)
	})
}

func TestAShortWaitEndsTheCollapse(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		holder := overloadUntilCollapse(t, g)
		startTimedCall(t.Context(), g.Name("x"), peak.Work)
		require.NoError(t, holder.Release())
		holder, err := guard.Acquire(t.Context(), g.Name("x"))
		require.NoError(t, err)

		late := startTimedCall(t.Context(), g.Name("x"), 0)
		time.Sleep(passedAfter)
		next := startTimedCall(t.Context(), g.Name("x"), 0)
		require.NoError(t, holder.Release())
		late.wait()
		next.wait()
		assert.NoError(t, late.err)
	})
}

func TestTheLeaseNamesTheCallThatRunsAndNotOneThatIsPassedOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		holder := overloadUntilCollapse(t, g)
		time.Sleep(time.Second) // The lease is then too old for a hand-off.
		elsewhere := startTimedCall(t.Context(), newGuard(t, store).Name("x"), passedAfter)
		late := startTimedCall(guard.WithTrace(t.Context(), "late"), g.Name("x"), 0)
		require.NoError(t, holder.Release())
		time.Sleep(time.Second)
		next := startTimedCall(guard.WithTrace(t.Context(), "next"), g.Name("x"), peak.Work)
		elsewhere.wait()
		synctest.Wait()

		state, _, err := guard.Holder(t.Context(), g.Name("x"))
		require.NoError(t, err)
		assert.Equal(t, "next", state.Trace)
		late.wait()
		next.wait()
		assert.False(t, late.ran)
	})
}

func TestALateCallIsPassedOverInABatchOfPermits(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		holder := overloadUntilCollapse(t, g, guard.AtMost(1))
		n := g.With(guard.AtMost(10)).Name("x")
		var patient sync.WaitGroup
		for range 3 { // The third grant in a row is part of a batch.
			patient.Go(func() { assert.NoError(t, guard.Do(t.Context(), n, nothing)) })
		}
		synctest.Wait()
		late := startTimedCall(t.Context(), n, 0)
		time.Sleep(passedAfter)
		next := startTimedCall(t.Context(), n, 0)
		require.NoError(t, holder.Release())
		patient.Wait()
		late.wait()
		next.wait()
		assert.False(t, late.ran)
		assert.NoError(t, next.err)
	})
}

func TestACallThatIsPassedOverOutlastsItsBackoffOnARedlock(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const limit = peak.Timeout - time.Millisecond
		g := newGuard(t, redlockInMemory())
		n := g.With(guard.Wait(limit), guard.Backoff(retry.Constant(30*time.Millisecond).Attempts(2))).Name("x")
		holder := overloadUntilCollapse(t, g)
		late := startTimedCall(t.Context(), n, 0)
		time.Sleep(passedAfter)
		next := startTimedCall(t.Context(), g.Name("x"), peak.Work)
		require.NoError(t, holder.Release())
		late.wait()
		next.wait()
		assert.False(t, late.ran)
		assert.Equal(t, limit, late.took)
		assert.NoError(t, g.Close(t.Context()))
	})
}

func TestACallThatBecomesLateDuringARequestIsPassedOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const trip = 200 * time.Millisecond
		store := newFaults()
		g := newGuard(t, store)
		holder := overloadUntilCollapse(t, g)
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(trip)
			return store.Store.Acquire(ctx, r)
		}
		late := startTimedCall(t.Context(), g.Name("x"), 0)
		time.Sleep(passedAfter - trip)
		next := startTimedCall(t.Context(), g.Name("x"), 0)
		require.NoError(t, holder.Release())
		late.wait()
		next.wait()
		assert.False(t, late.ran)
		assert.NoError(t, next.err)
	})
}

func TestALateCallReportsAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.Backoff(retry.Constant(10*time.Millisecond)))
		holder := overloadUntilCollapse(t, g)
		late := startTimedCall(t.Context(), g.Name("x"), 0)
		time.Sleep(time.Second)
		next := startTimedCall(t.Context(), g.Name("x"), 0)
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, broken() }
		require.NoError(t, holder.Release())
		late.wait()
		next.wait()
		assert.ErrorIs(t, late.err, guard.ErrUnavailable)
	})
}

func TestACallThatIsPassedOverReportsALaterOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		late, next := passOver(t.Context(), t, g, g.Name("x"), time.Millisecond)
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, broken() }
		queued := startTimedCall(t.Context(), g.Name("x"), 0)
		for _, c := range []*timedCall{late, next, queued} {
			c.wait()
		}
		assert.False(t, late.ran)
		assert.ErrorIs(t, late.err, guard.ErrUnavailable)
	})
}

func TestMaxWaitersCountsTheCallsThatArePassedOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		late, next := passOver(t.Context(), t, g, g.Name("x"), peak.Work)
		limited := g.With(guard.MaxWaiters(1)).Name("x")
		assert.ErrorIs(t, guard.Do(t.Context(), limited, nothing), guard.ErrHeld)
		late.wait()
		assert.NoError(t, guard.Do(t.Context(), limited, nothing))
		next.wait()
	})
}

func TestACallThatIsPassedOverEndsAtOnce(t *testing.T) {
	for name, row := range map[string]struct {
		end func(*guard.Guard, context.Context) error
		err error
	}{
		"Close":    {(*guard.Guard).Close, guard.ErrClosed},
		"Shutdown": {(*guard.Guard).Shutdown, guard.ErrClosed},
		"cancel":   {nil, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, newFaults())
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				late, next := passOver(ctx, t, g, g.Name("x"), peak.Work)
				if row.end == nil {
					cancel()
				} else {
					require.NoError(t, row.end(g, t.Context()))
				}
				late.wait()
				next.wait()
				assert.Equal(t, passedAfter, late.took)
				assert.ErrorIs(t, late.err, row.err)
			})
		})
	}
}

func TestACallInsideRunningWorkSitsOutAShutdownUntilThatRunsOutOfTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const grace = 30 * time.Millisecond
		g := newGuard(t, newFaults())
		running, done, err := g.Track(t.Context())
		require.NoError(t, err)
		defer done()
		late, _ := passOver(context.WithoutCancel(running), t, g, g.Name("x"), 0)

		ctx, cancel := context.WithTimeout(t.Context(), grace)
		defer cancel()
		require.Error(t, g.Shutdown(ctx))
		late.wait()
		assert.Equal(t, passedAfter+grace, late.took)
		assert.ErrorIs(t, late.err, guard.ErrClosed)
	})
}
