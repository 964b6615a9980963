package guard_test

import (
	"context"
	"maps"
	"strconv"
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

func TestFreeNamesOfAllShareRoundTrips(t *testing.T) {
	for _, tc := range []struct {
		names, trips int
		opts         []guard.Option
	}{
		{names: 2, trips: 3},
		{names: 17, trips: 3},
		{names: 100, trips: 4},
		{names: 100, trips: 4, opts: []guard.Option{guard.Wait(time.Second)}},
		{names: 100, trips: 4, opts: []guard.Option{guard.Shared()}},
		{names: 1000, trips: 10},
		{names: 10_000, trips: 50}, // The releases take about six.
	} {
		bubble(t, func(t *testing.T) {
			link := farStore(memstore.New(), halfLinkTrip)
			names, began := orderedNames(newGuard(t, link, tc.opts...), tc.names), time.Now()
			require.NoError(t, guard.All(t.Context(), names, nothing))
			assert.LessOrEqual(t, int(time.Since(began)/linkTrip), tc.trips, "%d names", tc.names)
			assert.EqualValues(t, tc.names, link.acquires.Load())
		})
	}
}

func TestAllSharesRoundTripsOnASlowLinkToo(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const trip = 400 * time.Millisecond
		g := newGuard(t, farStore(memstore.New(), func() time.Duration { return trip / 2 }))
		began := time.Now()
		require.NoError(t, guard.All(t.Context(), orderedNames(g, 100), nothing))
		assert.Equal(t, 4*trip, time.Since(began))
	})
}

func TestAllHoldsOnlyEarlierNamesWhileItWaits(t *testing.T) {
	// The name is the first of a round, which its own call requests, or one that is requested early.
	for _, held := range []int{1, 5, 17, 300} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			names := orderedNames(newGuard(t, farStore(store, halfLinkTrip)), 1000)
			lease := rival(t, store, names[held].String(), time.Minute)
			returned := make(chan error)
			go func() { returned <- guard.All(t.Context(), names, nothing) }()
			time.Sleep(8 * linkTrip)
			assert.Len(t, takenNames(t, store), held+1)
			require.NoError(t, store.Release(t.Context(), lease))
			require.NoError(t, <-returned)
		})
	}
}

func TestAllSharesRoundTripsAgainAfterAWait(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		names, began := orderedNames(newGuard(t, farStore(store, halfLinkTrip)), 200), time.Now()
		lease := rival(t, store, names[20].String(), time.Minute)
		time.AfterFunc(time.Second, func() { assert.NoError(t, store.Release(t.Context(), lease)) })
		require.NoError(t, guard.All(t.Context(), names, nothing))
		assert.Equal(t, time.Second+6*linkTrip, time.Since(began))
	})
}

// The other call has begun to wait for the early lease by the time that All reaches its name.
func TestAllReleasesItsEarlyLeaseForACallOfTheSameProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		names := orderedNames(newGuard(t, farStore(store, halfLinkTrip)), 10)
		returned := make(chan error)
		go func() { returned <- guard.All(t.Context(), names, nothing) }()
		time.Sleep(linkTrip + linkTrip*3/4)
		began := time.Now()
		require.NoError(t, guard.Do(t.Context(), names[5], func(context.Context) error {
			assert.Less(t, time.Since(began), 5*linkTrip)
			assert.Len(t, takenNames(t, store), 6)
			return nil
		}))
		require.NoError(t, <-returned)
	})
}

func TestAllAsksEarlyNeitherForANameInUseNorWithAPosition(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link := farStore(memstore.New(), halfLinkTrip)
		names := orderedNames(newGuard(t, link), 10)
		lock, err := guard.Acquire(t.Context(), names[5])
		require.NoError(t, err)
		var queues sync.Map
		send := link.acquire
		link.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			queues.Store(r.Name, r.Queue)
			return send(ctx, r)
		}
		returned := make(chan error)
		go func() { returned <- guard.All(t.Context(), names, nothing) }()
		time.Sleep(time.Second)
		asked := maps.Collect(queues.Range)
		assert.Equal(t, map[any]any{"10000": true, "10001": true, "10002": false, "10003": false, "10004": false}, asked)
		require.NoError(t, lock.Release())
		require.NoError(t, <-returned)
	})
}

// Each call begins with a name of its own, so they ask for the common ones at the same time.
func TestOneOfTwoAllsThatGiveUpAtOnceWins(t *testing.T) {
	for _, givesUp := range []guard.Option{guard.NoWait(), guard.Wait(3 * linkTrip), guard.WaitBy(retry.Constant(time.Second).Attempts(1))} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			var ran atomic.Int32
			var calls sync.WaitGroup
			for replica := range 2 {
				link := farStore(store, halfLinkTrip)
				send := link.acquire
				link.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					if int(r.Name[len(r.Name)-1])%2 == replica { // Each is the first to ask for every other name.
						time.Sleep(linkTrip / 10)
					}
					return send(ctx, r)
				}
				release := link.release
				link.release = func(ctx context.Context, l guard.Lease) error {
					time.Sleep(10 * linkTrip)
					return release(ctx, l)
				}
				g := newGuard(t, link, givesUp)
				calls.Go(func() {
					_ = guard.All(t.Context(), append(orderedNames(g, 8), g.Name("0"+strconv.Itoa(replica))), func(context.Context) error {
						ran.Add(1)
						time.Sleep(time.Minute)
						return nil
					})
				})
			}
			calls.Wait()
			assert.EqualValues(t, 1, ran.Load())
			assert.Empty(t, takenNames(t, store))
		})
	}
}

func TestOtherCallsQueueBehindAllForAFewRoundTripsOnly(t *testing.T) {
	for _, connections := range []int{1, 8, 16, 32} {
		bubble(t, func(t *testing.T) {
			link := pooledStore(memstore.New(), connections, always(slowTrip))
			g := newGuard(t, link)
			acquiring, acquired := context.WithCancel(t.Context())
			var other sync.WaitGroup
			other.Go(func() {
				for acquiring.Err() == nil {
					began := time.Now()
					lock, err := guard.Acquire(t.Context(), g.Name("other"))
					if assert.NoError(t, err) {
						assert.LessOrEqual(t, time.Since(began), 17*slowTrip, "%d connections", connections)
						assert.NoError(t, lock.Release())
					}
				}
			})
			require.NoError(t, guard.All(t.Context(), orderedNames(g, 600), func(context.Context) error {
				acquired()
				other.Wait()
				return nil
			}))
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

// The first request of a burst goes alone, and the others follow in one batch.
func TestAStoreThatBatchesRequestsGetsFullRounds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link := farStore(memstore.New(), halfLinkTrip)
		var inFlight atomic.Int32
		send := link.acquire
		link.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			defer inFlight.Add(-1)
			if inFlight.Add(1) > 1 {
				time.Sleep(linkTrip + linkTrip/2)
			}
			return send(ctx, r)
		}
		began := time.Now()
		require.NoError(t, guard.All(t.Context(), orderedNames(newGuard(t, link), 100), nothing))
		assert.Equal(t, 7*linkTrip, time.Since(began))
	})
}

// An early request may have to open a connection, while the call's own would find an idle one.
func TestNamesWithAWaitOfAFewRoundTripsAreRequestedOneAtATime(t *testing.T) {
	for trip, wait := range map[time.Duration]time.Duration{linkTrip: 200 * time.Millisecond, 10 * slowTrip: time.Second} {
		bubble(t, func(t *testing.T) {
			g, began := newGuard(t, farStore(memstore.New(), always(trip/2)), guard.Wait(wait)), time.Now()
			require.NoError(t, guard.All(t.Context(), orderedNames(g, 10), nothing))
			assert.Equal(t, 11*trip, time.Since(began))
		})
	}
}

func TestRunningWorkSharesRoundTripsDuringAShutdown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, farStore(memstore.New(), halfLinkTrip))
		stopped := make(chan error)
		require.NoError(t, guard.Do(t.Context(), g.Name("outer"), func(ctx context.Context) error {
			go func() { stopped <- g.Shutdown(t.Context()) }()
			synctest.Wait()
			began := time.Now()
			defer func() { assert.Equal(t, 4*linkTrip, time.Since(began)) }()
			return guard.All(ctx, orderedNames(g, 100), nothing)
		}))
		require.NoError(t, <-stopped)
	})
}

func TestObserversSeeOneOrdinaryCallForEachNameOfAll(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, seen := memstore.New(), &traced{}
		names := orderedNames(newGuard(t, farStore(store, halfLinkTrip), guard.Observe(seen), guard.Label("web-1")), 20)
		require.NoError(t, guard.All(t.Context(), names, func(ctx context.Context) error {
			return store.List(ctx, func(s guard.State) bool {
				return assert.Equal(t, [2]string{"web-1", "00-holder-01"}, [2]string{s.Holder, s.Trace})
			})
		}))
		require.Len(t, seen.outcomes, len(names))
		for i, n := range names {
			o := seen.outcomes[len(names)-1-i]
			assert.Equal(t, n.String(), seen.calls[i].Name)
			assert.Equal(t, []any{n.String(), guard.ResultAcquired, 1}, []any{o.Name, o.Result, o.Attempts})
		}
	})
}
