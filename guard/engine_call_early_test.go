package guard_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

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

func TestASlowEarlyRequestIsNotRepeatedOnceItsCallWaitsForIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link := farStore(memstore.New(), halfLinkTrip)
		names := orderedNames(newGuard(t, link), 10)
		firstRequestFor(link, names[9].String(), func(ctx context.Context, send func() (guard.Lease, error)) (guard.Lease, error) {
			select {
			case <-time.After(3 * time.Second):
				return send()
			case <-ctx.Done():
				return guard.Lease{}, refusedError{ctx.Err()}
			}
		})
		require.NoError(t, guard.All(t.Context(), names, nothing))
		assert.EqualValues(t, len(names), link.acquires.Load())
	})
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
