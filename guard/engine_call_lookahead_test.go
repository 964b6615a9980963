package guard_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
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

// linkTrip is the round trip of the stores in this file.
const linkTrip = 2 * time.Millisecond

// farStore returns a link to store on which each request and each answer takes the time that oneWay returns.
func farStore(store guard.Store, oneWay func() time.Duration) *faults {
	return &faults{
		Store: store,
		acquire: func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(oneWay())
			defer time.Sleep(oneWay())
			return store.Acquire(ctx, r)
		},
		release: func(ctx context.Context, l guard.Lease) error {
			time.Sleep(oneWay())
			defer time.Sleep(oneWay())
			return store.Release(ctx, l)
		},
	}
}

func halfLinkTrip() time.Duration { return linkTrip / 2 }

// firstRequestFor lets fault handle the first request for name. It gets a function that sends the request.
func firstRequestFor(f *faults, name string, fault func(ctx context.Context, send func() (guard.Lease, error)) (guard.Lease, error)) {
	var met atomic.Bool
	send := f.acquire
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if r.Name == name && met.CompareAndSwap(false, true) {
			return fault(ctx, func() (guard.Lease, error) { return send(ctx, r) })
		}
		return send(ctx, r)
	}
}

// orderedNames returns the names from "10000" on, in the order in which All takes them.
func orderedNames(g *guard.Guard, n int) []guard.Name {
	names := make([]guard.Name, n)
	for i := range names {
		names[i] = g.Name(strconv.Itoa(10_000 + i))
	}
	return names
}

// takenNames returns the names that are taken at the store, in order.
func takenNames(t *testing.T, store *memstore.Store) (names []string) {
	t.Helper()
	require.NoError(t, store.List(t.Context(), func(s guard.State) bool {
		names = append(names, s.Name)
		return true
	}))
	slices.Sort(names)
	return names
}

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

// pooledStore returns a link to store with that many connections, on which a request takes the time that trip returns.
func pooledStore(store guard.Store, connections int, trip func() time.Duration) *faults {
	busy := make(chan struct{}, connections)
	return behind(store, func(ctx context.Context) error {
		select {
		case busy <- struct{}{}:
			time.Sleep(trip())
			<-busy
			return nil
		case <-ctx.Done():
			return refusedError{ctx.Err()}
		}
	})
}

// slowTrip is the round trip of a pooledStore.
const slowTrip = 10 * time.Millisecond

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

// The rest of the Wait is for the backlog of the round, which is up to 12 round trips here.
func TestAllOutlastsAPauseOfTheStoreWithinItsWait(t *testing.T) {
	for from := slowTrip; from < 20*slowTrip; from += slowTrip {
		bubble(t, func(t *testing.T) {
			pause := time.Now().Add(from)
			link := pooledStore(memstore.New(), 8, func() time.Duration {
				if time.Now().Before(pause) {
					return slowTrip
				}
				return max(slowTrip, time.Until(pause.Add(850*time.Millisecond)))
			})
			assert.NoError(t, guard.All(t.Context(), orderedNames(newGuard(t, link, guard.Wait(time.Second)), 300), nothing))
		})
	}
}

func TestAllCancelsItsQueuedRequestsAtItsDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g, began := newGuard(t, pooledStore(store, 8, always(slowTrip))), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 5*slowTrip)
		defer cancel()
		require.ErrorIs(t, guard.All(ctx, orderedNames(g, 300), nothing), context.DeadlineExceeded)
		assert.LessOrEqual(t, time.Since(began), 17*slowTrip, "it releases about 60 names, 8 at a time")
		require.NoError(t, g.Close(t.Context()))
		assert.Empty(t, takenNames(t, store))
	})
}

func TestLaterNamesAreReleasedWhileARequestOfAllIsNotAnswered(t *testing.T) {
	for _, ttl := range []time.Duration{time.Minute, 300 * time.Millisecond} { // The second is too short for early requests.
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			link := farStore(store, halfLinkTrip)
			firstRequestFor(link, "10001", func(ctx context.Context, _ func() (guard.Lease, error)) (guard.Lease, error) {
				return guard.Lease{}, hang(ctx)
			})
			names, returned := orderedNames(newGuard(t, link, guard.TTL(ttl)), 10), make(chan error)
			go func() { returned <- guard.All(t.Context(), names, nothing) }()
			time.Sleep(min(ttl/3, 250*time.Millisecond) + 3*linkTrip)
			assert.Equal(t, []string{"10000"}, takenNames(t, store))
			require.NoError(t, <-returned)
		})
	}
}

func TestAllRecoversFromAnEarlyGrantWhoseAnswerIsLost(t *testing.T) {
	for fault, lose := range map[string]func(context.Context) error{
		"error":   func(context.Context) error { return broken() },
		"silence": hang,
		"panic":   func(context.Context) error { panic("a hook") },
		"Goexit":  func(context.Context) error { runtime.Goexit(); return nil },
	} {
		t.Run(fault, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := memstore.New()
				link := farStore(store, halfLinkTrip)
				firstRequestFor(link, "10005", func(ctx context.Context, send func() (guard.Lease, error)) (guard.Lease, error) {
					_, _ = send()
					return guard.Lease{}, lose(ctx)
				})
				g, began := newGuard(t, link, guard.TTL(time.Hour)), time.Now()
				require.NoError(t, guard.All(t.Context(), orderedNames(g, 10), nothing))
				assert.Less(t, time.Since(began), 12*time.Second, "any request may go unanswered for 10 s")
				assert.Empty(t, takenNames(t, store))
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

func TestAFailedReleaseOfAnEarlyLeaseIsRepeated(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		link := farStore(store, halfLinkTrip)
		var tried sync.Map
		send := link.release
		link.release = func(ctx context.Context, l guard.Lease) error {
			if _, again := tried.LoadOrStore(l.Owner, true); !again {
				return broken()
			}
			return send(ctx, l)
		}
		g := newGuard(t, link, guard.TTL(time.Hour), guard.Wait(time.Second))
		rival(t, store, "10002", time.Hour)
		require.ErrorIs(t, guard.All(t.Context(), orderedNames(g, 10), nothing), guard.ErrHeld)
		assert.Equal(t, []string{"10002"}, takenNames(t, store))
		require.NoError(t, g.Close(t.Context()))
	})
}

// The name that was held is free again at once, so All goes on while its early leases are still being released.
func TestAllIsNotRefusedByItsOwnEarlyLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		seen := &recorder{}
		link := farStore(memstore.New(), halfLinkTrip)
		firstRequestFor(link, "10002", func(context.Context, func() (guard.Lease, error)) (guard.Lease, error) {
			return guard.Lease{}, &guard.HeldError{Name: "10002"}
		})
		send := link.release
		link.release = func(ctx context.Context, l guard.Lease) error {
			time.Sleep(10 * linkTrip)
			return send(ctx, l)
		}
		require.NoError(t, guard.All(t.Context(), orderedNames(newGuard(t, link, guard.Observe(seen)), 4), nothing))
		assert.NotContains(t, seen.kinds(), guard.Waiting)
	})
}

// A program may exit without Close once All has returned.
func TestAllReturnsOnceItsEarlyLeasesAreReleased(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		link := farStore(store, halfLinkTrip)
		firstRequestFor(link, "10009", func(_ context.Context, send func() (guard.Lease, error)) (guard.Lease, error) {
			defer time.Sleep(5 * linkTrip)
			return send()
		})
		g := newGuard(t, link)
		names := orderedNames(g, 10)
		names[4] = names[4].With(guard.Observe(cancelling{}))
		require.ErrorIs(t, guard.All(t.Context(), names, nothing), context.Canceled)
		assert.Empty(t, takenNames(t, store))
	})
}

// cancelling is an observer under which a call finds its context cancelled.
type cancelling struct{ ends }

func (cancelling) Begin(ctx context.Context, _ guard.Call) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

func (cancelling) End(context.Context, guard.Outcome) {}

func TestEarlyLeasesDelayAllByItsReleaseLimitAtMost(t *testing.T) {
	for _, within := range []time.Duration{0, 50 * time.Millisecond} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			link := farStore(store, halfLinkTrip)
			var met atomic.Bool
			send := link.release
			link.release = func(ctx context.Context, l guard.Lease) error {
				if l.Name == "10009" && met.CompareAndSwap(false, true) {
					return hang(ctx)
				}
				return send(ctx, l)
			}
			g, began := newGuard(t, link, guard.ReleaseWithin(within)), time.Now()
			names := orderedNames(g, 10)
			names[4] = names[4].With(guard.Observe(cancelling{}))
			require.ErrorIs(t, guard.All(t.Context(), names, nothing), context.Canceled)
			assert.LessOrEqual(t, time.Since(began), within+3*linkTrip)
			require.NoError(t, g.Close(t.Context()))
			assert.Empty(t, takenNames(t, store))
		})
	}
}

func TestCloseWaitsForTheEarlyLeasesOfAll(t *testing.T) {
	for _, after := range []time.Duration{linkTrip / 2, linkTrip * 3 / 2, linkTrip * 5 / 2} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			g := newGuard(t, farStore(store, halfLinkTrip), guard.ReleaseWithin(0))
			returned := make(chan error, 1)
			go func() { returned <- guard.All(t.Context(), orderedNames(g, 100), nothing) }()
			time.Sleep(after)
			require.NoError(t, g.Close(t.Context()))
			assert.Empty(t, takenNames(t, store))
			assert.ErrorIs(t, <-returned, guard.ErrClosed)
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

// Three replicas lock random ranges of names with random deadlines, on links that lose one answer in fifty.
func TestAllExcludesAndLeavesNothingOnLossyLinks(t *testing.T) {
	const size = 60
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := memstore.New()
				draw := sharedDraws(seed)
				var inUse [size]atomic.Bool
				var ran atomic.Int32
				var callers sync.WaitGroup
				lockRanges := func(names []guard.Name) {
					for range 40 {
						first := draw(size - 10)
						ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond<<draw(14))
						err := guard.All(ctx, names[first:], func(context.Context) error {
							ran.Add(1)
							for i := first; i < size; i++ {
								assert.False(t, inUse[i].Swap(true), "two hold one name")
								defer inUse[i].Store(false)
							}
							time.Sleep(linkTrip)
							return nil
						})
						cancel()
						if err != nil {
							assert.ErrorIs(t, err, context.DeadlineExceeded)
						}
					}
				}
				for range 3 {
					g := newGuard(t, lossyStore(store, draw), guard.TTL(24*time.Hour))
					callers.Go(func() { lockRanges(orderedNames(g, size)) })
					callers.Go(func() { lockRanges(orderedNames(g, size)) })
				}
				callers.Wait()
				time.Sleep(5 * time.Second)
				assert.Positive(t, ran.Load())
				assert.Empty(t, takenNames(t, store))
			})
		})
	}
}

// sharedDraws returns a function that draws a number below n, and may be called concurrently.
func sharedDraws(seed uint64) func(n int) int {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	return func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
}

func lossyStore(store guard.Store, draw func(int) int) *faults {
	link := farStore(store, func() time.Duration { return linkTrip*2/5 + time.Duration(draw(int(linkTrip/5))) })
	send := link.acquire
	link.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		lease, err := send(ctx, r)
		switch draw(100) {
		case 0:
			return guard.Lease{}, broken()
		case 1:
			return guard.Lease{}, hang(ctx)
		}
		return lease, err
	}
	return link
}
