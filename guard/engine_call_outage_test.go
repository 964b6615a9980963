package guard_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// lastPause is the longest pause of the default back-off, by which a call may notice the end of an outage late.
const lastPause = 260 * time.Millisecond

func outageBetween(store *memstore.Store, from, until time.Duration) {
	store.SetOutage(from == 0)
	time.AfterFunc(from, func() { store.SetOutage(true) })
	time.AfterFunc(until, func() { store.SetOutage(false) })
}

// outcomeOf starts a call after a pause, and delivers how it has ended.
func outcomeOf(t *testing.T, g *guard.Guard, after time.Duration, work func(context.Context) error) <-chan guard.Outcome {
	t.Helper()
	ended, seen := make(chan guard.Outcome, 1), new(recorder)
	time.AfterFunc(after, func() {
		_ = guard.Do(t.Context(), g.With(guard.Observe(seen)).Name("a"), work)
		ended <- seen.last(t)
	})
	return ended
}

func assertOutage(t *testing.T, want time.Duration, o guard.Outcome) {
	t.Helper()
	assert.GreaterOrEqual(t, o.Outage, want)
	assert.LessOrEqual(t, o.Outage, want+lastPause)
	assert.ErrorIs(t, o.OutageErr, guard.ErrUnavailable)
}

func TestEachCallCountsItsOwnPartOfAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		outageBetween(store, 0, 4*time.Second)
		first := outcomeOf(t, g, 0, lasting(5*time.Second))
		behind := outcomeOf(t, g, 3*time.Second, nothing)
		impatient := outcomeOf(t, g.With(guard.Wait(2*time.Second)), time.Second, nothing)
		afterwards := outcomeOf(t, g, 6*time.Second, nothing)

		assertOutage(t, 4*time.Second, <-first)
		assertOutage(t, time.Second, <-behind)
		assertOutage(t, 2*time.Second, <-impatient)
		unaffected := <-afterwards
		assert.Zero(t, unaffected.Outage)
		assert.NoError(t, unaffected.OutageErr)
	})
}

func TestTheWaitForAHolderAfterAnOutageIsNoPartOfIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		rival(t, store, "a", time.Hour)
		outageBetween(store, 0, 4*time.Second)
		o := <-outcomeOf(t, newGuard(t, store, guard.Wait(time.Minute)), 0, nothing)
		require.Equal(t, guard.ResultTimeout, o.Result)
		assertOutage(t, 4*time.Second, o)
		assert.ErrorContains(t, o.OutageErr, "simulated outage")
	})
}

func TestSilenceIsAnOutageFromASecondOn(t *testing.T) {
	for name, options := range map[string][]guard.Option{"a lock": nil, "a permit": {guard.AtMost(2)}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				after := func(trip time.Duration) guard.Outcome {
					store := newFaults()
					store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
						time.Sleep(trip)
						return store.Store.Acquire(ctx, r)
					}
					return <-outcomeOf(t, newGuard(t, store, options...), 0, nothing)
				}
				assert.NoError(t, after(time.Second-1).OutageErr)
				o := after(time.Second)
				assert.Equal(t, time.Second, o.Outage)
				assert.ErrorContains(t, o.OutageErr, `no answer about "a" within 1s`)
			})
		})
	}
}

func TestACallThatGivesUpDuringItsFirstRequestHasItsOutage(t *testing.T) {
	for name, row := range map[string]struct {
		mode   int32
		option guard.Option
		want   time.Duration
	}{
		"Wait on a silent store":    {frozen, guard.Wait(5 * time.Second), 5 * time.Second},
		"NoWait on a silent store":  {frozen, guard.NoWait(), time.Second},
		"NoWait on a failing store": {refuses, guard.NoWait(), 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.mode.Store(row.mode)
				g := newGuard(t, store, row.option)
				assertOutage(t, row.want, <-outcomeOf(t, g, 0, nothing))
				store.mode.Store(passes)
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

func TestAWaitThatIsShorterThanARoundTripIsNoOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, acrossLink(memstore.New(), always(100*time.Millisecond)), guard.Wait(10*time.Millisecond))
		o := <-outcomeOf(t, g, 0, nothing)
		require.ErrorIs(t, o.Err, guard.ErrUnavailable)
		assert.NoError(t, o.OutageErr)
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestReadsThatWaitSideBySideCountOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		o := <-outcomeOf(t, g, 0, func(ctx context.Context) error {
			outageBetween(store, 0, 2*time.Second)
			var all sync.WaitGroup
			for range 4 {
				all.Go(func() {
					_, _, err := guard.Load[int](ctx, g.Name("a"))
					assert.NoError(t, err)
				})
			}
			all.Wait()
			return nil
		})
		assert.Equal(t, o.HeldFor, o.Outage)
	})
}

func TestAnOutageDuringASaveCountsForItsLock(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		o := <-outcomeOf(t, g, 0, func(ctx context.Context) error {
			outageBetween(store, 0, 3*time.Second)
			return guard.Save(ctx, g.Name("a"), time.Hour, 1)
		})
		assert.Equal(t, o.HeldFor, o.Outage)
		assert.GreaterOrEqual(t, o.Outage, 3*time.Second)
		assert.ErrorContains(t, o.OutageErr, "simulated outage")
	})
}
