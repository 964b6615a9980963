package guard_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// blockedUntil returns a store that has to be polled, and that fails with obstacle until a time.
func blockedUntil(obstacle error, until time.Duration) *faults {
	store, began := newFaults(), time.Now()
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if time.Since(began) < until {
			return guard.Lease{}, obstacle
		}
		return store.Store.Acquire(ctx, r)
	}
	return store
}

func TestACallAsksOnceMoreIfAPauseWouldOutlastItsLimit(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for name, row := range map[string]struct {
		pause, limit, blocked time.Duration
		served                bool
		after                 time.Duration
		requests              int32
	}{
		"a second before the limit":        {time.Hour, 60 * s, 45 * s, true, 59 * s, 2},
		"after earlier attempts":           {25 * s, 60 * s, 55 * s, true, 59 * s, 4},
		"halfway through a short wait":     {time.Hour, 400 * ms, 100 * ms, true, 200 * ms, 2},
		"the pause ends just before it":    {60*s - 2*ms, 60 * s, 45 * s, true, 59 * s, 2},
		"the pause ends in time":           {50 * s, 60 * s, 45 * s, true, 50*s + ms, 2},
		"it fails, and the call waits on":  {time.Hour, 60 * s, forEver, false, 60 * s, 2},
		"it is the only one of its kind":   {60*s - 100*ms, 60 * s, forEver, false, 60 * s, 3},
		"no time is left for its answer":   {time.Hour, ms, forEver, false, ms, 1},
		"it does not replace a later poll": {60*s - 101*ms, 60 * s, 59*s + 500*ms, true, 60*s - 100*ms, 3},
	} {
		for _, obstacle := range []error{guard.ErrUnavailable, guard.ErrHeld} {
			for limit, call := range limitedCalls {
				for schedule, option := range map[string]func(retry.Policy) guard.Option{"Backoff": guard.Backoff, "WaitBy": guard.WaitBy} {
					if schedule == "Backoff" && errors.Is(obstacle, guard.ErrHeld) {
						continue // Backoff has no pauses behind a holder.
					}
					t.Run(fmt.Sprintf("%s/%v/%s/%s", name, obstacle, limit, schedule), func(t *testing.T) {
						bubble(t, func(t *testing.T) {
							store, want := blockedUntil(obstacle, row.blocked), obstacle
							if row.served {
								want = nil
							}
							g := newGuard(t, store, option(retry.Constant(row.pause)))
							call(t, g.Name("a"), row.limit).is(t, want, row.after)
							assert.Equal(t, row.requests, store.acquires.Load())
							require.NoError(t, g.Close(t.Context()))
						})
					})
				}
			}
		}
	}
}

func TestTheExtraAttemptIsNotTheLastOfASchedule(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := blockedUntil(guard.ErrUnavailable, forEver)
		g := newGuard(t, store, guard.Backoff(retry.Constant(time.Hour).Attempts(2)))
		(<-startCall(t, g.Name("a"))).is(t, guard.ErrUnavailable, 30*time.Second)
		assert.EqualValues(t, 2, store.acquires.Load(), "the default limit gets its extra attempt too")
	})
}

func TestAnExtraAttemptThatFindsAnotherObstacleEndsNoWait(t *testing.T) {
	long, single := retry.Constant(time.Hour), threeTries.Attempts(1)
	for name, row := range map[string]struct {
		first, then     error
		waitBy, backoff retry.Policy
		limit, after    time.Duration
	}{
		"an outage":                      {guard.ErrHeld, guard.ErrUnavailable, long, single, time.Minute, time.Minute},
		"a holder":                       {guard.ErrUnavailable, guard.ErrHeld, single, long, time.Minute, time.Minute},
		"a holder, and no limit is left": {guard.ErrUnavailable, guard.ErrHeld, single, long, 0, 29 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
					if store.acquires.Load() == 1 {
						return guard.Lease{}, row.first
					}
					return guard.Lease{}, row.then
				}
				n := newGuard(t, store, guard.WaitBy(row.waitBy), guard.Backoff(row.backoff)).Name("a")
				if row.limit > 0 {
					n = n.Wait(row.limit)
				}
				(<-startCall(t, n)).is(t, row.then, row.after)
			})
		})
	}
}

func TestAScheduleStillEndsAfterItsOwnExtraAttempt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, blockedUntil(guard.ErrHeld, forEver), guard.WaitBy(threeTries), guard.Wait(threeTriesTake+time.Millisecond))
		(<-startCall(t, g.Name("a"))).is(t, guard.ErrHeld, threeTriesTake)
	})
}

func TestACallThatWillBeNotifiedMakesNoExtraAttempt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		rival(t, store.Store, "a", time.Hour)
		g := newGuard(t, store, guard.WaitBy(retry.Constant(time.Hour)), guard.Wait(500*time.Millisecond))
		(<-startCall(t, g.Name("a"))).is(t, guard.ErrHeld, 500*time.Millisecond)
		assert.EqualValues(t, 1, store.acquires.Load())
	})
}

func TestTheExtraAttemptLeavesTimeForASlowLink(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link := acrossLink(memstore.New(), always(1500*time.Millisecond))
		link.release = nil
		g := newGuard(t, link, guard.Backoff(retry.Constant(time.Hour)), guard.Wait(time.Minute))
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		link.mode.Store(refuses)
		end := startCall(t, g.Name("a"))
		link.mode.Store(passes)
		(<-end).is(t, nil, 57*time.Second)
	})
}

// The default back-off has jitter. Without the extra attempt about half of these calls would make none in time.
func TestTheDefaultBackoffAsksOnceMoreToo(t *testing.T) {
	for range 50 {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, blockedUntil(guard.ErrUnavailable, 1), guard.Wait(5*time.Millisecond))
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestACallBehindOthersGetsItsExtraAttempt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, blockedUntil(guard.ErrUnavailable, 45*time.Second), guard.Backoff(retry.Constant(time.Hour)))
		first, second := startCall(t, g.Name("a").Wait(2*time.Hour)), startCall(t, g.Name("a").Wait(time.Minute))
		(<-first).is(t, nil, 59*time.Second)
		(<-second).is(t, nil, 59*time.Second)
	})
}

func TestACrowdSharesItsExtraAttempts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const arrivals = 10 * time.Second
		store := blockedUntil(guard.ErrUnavailable, forEver)
		n := newGuard(t, store, guard.Backoff(retry.Constant(time.Hour)), guard.Wait(time.Minute)).Name("a")
		var calls sync.WaitGroup
		for range 1000 {
			calls.Go(func() { assert.ErrorIs(t, guard.Do(t.Context(), n, nothing), guard.ErrUnavailable) })
			time.Sleep(arrivals / 1000)
		}
		time.Sleep(time.Second)
		firstAttempts := store.acquires.Load()
		calls.Wait()
		assert.LessOrEqual(t, store.acquires.Load()-firstAttempts, int32(arrivals/(250*time.Millisecond))+1)
	})
}

func TestBackoffEndsNoRememberBehindAHolderOfItsOwnGuard(t *testing.T) {
	for _, attempts := range []int{1, 3} {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, memoryStore(t, true), guard.Backoff(threeTries.Attempts(attempts)))
			var runs atomic.Int32
			var calls sync.WaitGroup
			for range 20 {
				calls.Go(func() {
					got, err := guard.Remember(t.Context(), g.Name("a"), time.Hour, func(context.Context) (int32, error) {
						time.Sleep(10 * time.Second)
						return runs.Add(1), nil
					})
					assert.NoError(t, err)
					assert.EqualValues(t, 1, got)
				})
			}
			calls.Wait()
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestBackoffEndsNoWaitBehindHoldersOfItsOwnGuard(t *testing.T) {
	for name, row := range map[string]struct {
		store func(*testing.T) guard.Store
		kind  guard.Option
	}{
		"a Redlock":                  {func(t *testing.T) guard.Store { return memoryStore(t, true) }, guard.Fair()},
		"permits of a polled store":  {func(*testing.T) guard.Store { return polledStore() }, guard.AtMost(2)},
		"a lock of the polled store": {func(*testing.T) guard.Store { return polledStore() }, guard.Fair()},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, row.store(t), row.kind, guard.Backoff(threeTries), guard.Wait(time.Minute))
				var calls sync.WaitGroup
				for range 10 {
					calls.Go(func() { assert.NoError(t, guard.Do(t.Context(), g.Name("a"), lasting(5*time.Second))) })
				}
				calls.Wait()
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

func TestBackoffNeitherEndsNorSlowsThePollsForAHolder(t *testing.T) {
	const holdsFor, longestDefaultPause = time.Minute, 251 * time.Millisecond
	for name, policy := range map[string]retry.Policy{"limited": threeTries, "slow": retry.Constant(time.Hour)} {
		bubble(t, func(t *testing.T) {
			store := polledStore()
			holder := rival(t, store.Store, "a", 2*holdsFor)
			waiting := startCall(t, newGuard(t, store, guard.Backoff(policy)).Name("a"))
			time.Sleep(holdsFor)
			require.NoError(t, store.Store.Release(t.Context(), holder))

			end := <-waiting
			require.NoError(t, end.err, name)
			assert.LessOrEqual(t, end.at, holdsFor+longestDefaultPause, name)
		})
	}
}

func polledStore() *faults {
	store := newFaults()
	poll(store)
	return store
}

func TestBackoffEndsAnOutageAfterAHolderOfItsOwnGuard(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := &faults{Store: memoryStore(t, true)}
		g := newGuard(t, store, guard.Backoff(threeTries), guard.Wait(time.Minute))
		lock, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		end := startCall(t, g.Name("a"))
		time.Sleep(5 * time.Second)
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, broken() }
		require.NoError(t, lock.Release())
		(<-end).is(t, guard.ErrUnavailable, 5*time.Second+threeTriesTake)
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestWhenTheBackoffStopsTheLastVerdictIsReturned(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		poll(store)
		g := newGuard(t, store, guard.WaitBy(retry.Constant(100*time.Millisecond).Attempts(3)))
		rival(t, store, "a", time.Hour)
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrHeld)
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, broken() }
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrUnavailable)
		require.NoError(t, g.Close(t.Context()))
	})
}
