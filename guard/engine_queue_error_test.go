package guard_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
	"github.com/holdfast-go/holdfast/retry"
)

func TestNoLongWaitOnAHealthyStoreEndsInAnOutage(t *testing.T) {
	tier.SlowUnderRace(t)
	for kind, choose := range map[string]func(dice) []guard.Option{
		"exclusive": func(dice) []guard.Option { return nil },
		"counted":   func(d dice) []guard.Option { return []guard.Option{guard.AtMost([]int{2, 2, 3, 10}[d.IntN(4)])} },
		"shared":    func(dice) []guard.Option { return []guard.Option{guard.Shared()} },
	} {
		t.Run(kind, func(t *testing.T) {
			held := 0
			for seed := range tier.Pick[uint64](10, 30) {
				t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
					d := dice{rand.New(rand.NewPCG(seed, seeded.Seed()))}
					bubble(t, func(t *testing.T) { held += playOverload(t, d, choose(d)) })
				})
			}
			t.Logf("%d waits ran out", held)
			assert.Greater(t, held, tier.Pick(167, 500), "too few waits ran out to show anything")
		})
	}
}

// playOverload makes more calls for one name than can be served, each with a limit of at least 100 round
// trips. It returns how many have ended with ErrHeld.
func playOverload(t *testing.T, d dice, kind []guard.Option) int {
	t.Helper()
	trip := []time.Duration{time.Millisecond, 10 * time.Millisecond, 400 * time.Millisecond, 1500 * time.Millisecond}[d.IntN(4)]
	jitter, store := seeded.New(), memstore.New()
	replicas := make([]*guard.Guard, 1+d.IntN(3))
	for i := range replicas {
		link := acrossLink(store, func() time.Duration { return trip - jitter.Duration(trip/2) })
		replicas[i] = newGuard(t, link, guard.TTL(time.Hour), guard.ReleaseWithin(time.Minute))
	}
	arrivals := []time.Duration{trip, 100 * trip, 500 * trip}[d.IntN(3)]
	longestWork := []time.Duration{1, 5 * trip, 100 * trip}[d.IntN(3)]
	writersInTen := []int{0, 0, 1, 5}[d.IntN(4)]

	var calls sync.WaitGroup
	var held atomic.Int32
	for range 300 {
		n := replicas[d.IntN(len(replicas))].Name("a")
		if d.IntN(10) >= writersInTen {
			n = n.With(kind...)
		}
		if d.IntN(4) == 0 {
			n = n.With(guard.WaitBy(retry.Constant(30 * trip)))
		}
		arrival, work, limit, byDeadline := d.upTo(arrivals), d.upTo(longestWork), 100*trip+d.upTo(20*trip), d.IntN(2) == 0
		calls.Go(func() {
			time.Sleep(arrival)
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			if !byDeadline {
				ctx, n = t.Context(), n.Wait(limit)
			}
			if err := guard.Do(ctx, n, lasting(work)); err != nil {
				held.Add(1)
				assert.ErrorIs(t, err, guard.ErrHeld, "round trip: %v", trip)
				assert.NotErrorIs(t, err, guard.ErrUnavailable, "round trip: %v", trip)
			}
		})
	}
	calls.Wait()
	time.Sleep(time.Hour) // The abandoned positions are given back.
	for _, g := range replicas {
		require.NoError(t, g.Close(t.Context()))
	}
	return int(held.Load())
}

// behindPermits returns the error of a call that waits behind 200 others for one of two permits. The store
// refuses nobody: it grants a permit every 10 ms, and freezes after the given time.
func behindPermits(t *testing.T, limit, freezeAfter time.Duration) error {
	t.Helper()
	link := acrossLink(memstore.New(), always(10*time.Millisecond))
	link.release = nil
	g := newGuard(t, link, guard.AtMost(2))
	for range 200 {
		startCall(t, g.Name("a"))
	}
	freeze := time.AfterFunc(freezeAfter, func() { link.mode.Store(frozen) })
	err := guard.Do(t.Context(), g.Name("a").Wait(limit), nothing)
	freeze.Stop()
	link.mode.Store(passes)
	time.Sleep(time.Minute)
	require.NoError(t, g.Close(t.Context()))
	return err
}

func TestAWaitBehindGrantedPermitsIsContentionUnlessTheStoreFallsSilent(t *testing.T) {
	const ms = time.Millisecond
	for name, row := range map[string]struct {
		limit, freezeAfter time.Duration
		want               error
	}{
		"a healthy store":               {1005 * ms, time.Hour, guard.ErrHeld},
		"a stall at the end":            {1005 * ms, 605 * ms, guard.ErrHeld},
		"silence for most of the wait":  {1005 * ms, 405 * ms, guard.ErrUnavailable},
		"a second of silence, any wait": {2900 * ms, 1805 * ms, guard.ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) { assert.ErrorIs(t, behindPermits(t, row.limit, row.freezeAfter), row.want) })
		})
	}
}

func TestTryDoesNotSkipItsWorkOnASlowLinkWhilePermitsAreFree(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link := acrossLink(memstore.New(), always(300*time.Millisecond))
		link.release = nil
		g := newGuard(t, link, guard.AtMost(2), guard.NoWait())
		var ends []<-chan callEnd
		for range 10 {
			ends = append(ends, startCall(t, g.Name("a")))
		}
		(<-ends[2]).is(t, nil, 900*time.Millisecond)
		(<-ends[9]).is(t, guard.ErrUnavailable, time.Second)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The holder's release gives up after 2 s. That once passed for a name that had just been in use.
func TestACallBehindAnUnansweredReleaseReportsTheOutage(t *testing.T) {
	for _, limit := range []guard.Option{guard.NoWait(), guard.Wait(time.Second)} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			g := newGuard(t, store)
			go func() {
				_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error { store.mode.Store(frozen); return nil })
			}()
			time.Sleep(1500 * time.Millisecond)
			(<-startCall(t, g.With(limit).Name("a"))).is(t, guard.ErrUnavailable, time.Second)
			store.mode.Store(passes)
			time.Sleep(time.Minute)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestAWaitThatEndsBetweenTwoHoldersIsContention(t *testing.T) {
	const trip = 2 * time.Second
	for name, limit := range map[string]time.Duration{"during the release": time.Minute + trip/2, "after it": time.Minute + 7*trip/4} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, acrossLink(memstore.New(), always(trip)), guard.TTL(time.Hour), guard.ReleaseWithin(time.Minute))
				lock, err := guard.Acquire(t.Context(), g.Name("a"))
				require.NoError(t, err)
				end := startCall(t, g.Name("a").Wait(limit))
				time.Sleep(time.Minute)
				require.NoError(t, lock.Release())
				(<-end).is(t, guard.ErrHeld, limit)
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

func TestAWaitBehindABatchOfPermitsIsContention(t *testing.T) {
	const trip = 100 * time.Millisecond
	bubble(t, func(t *testing.T) {
		link := acrossLink(memstore.New(), always(trip))
		link.release = nil
		g := newGuard(t, link, guard.AtMost(20))
		for range 200 {
			startCall(t, g.Name("a"))
		}
		time.Sleep(2*trip + trip/2) // After two single permits they come in batches.
		(<-startCall(t, g.Name("a").Wait(trip))).is(t, guard.ErrHeld, trip)
		time.Sleep(time.Minute)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The store grants each single request, and is full for the batches, whose refusals dismiss nobody.
func TestTryBehindRefusedBatchesIsContention(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(70 * time.Millisecond)
			if !r.Queue {
				return guard.Lease{}, &guard.HeldError{}
			}
			return store.Store.Acquire(ctx, r)
		}
		g := newGuard(t, store, guard.AtMost(20))
		for range 100 {
			startCall(t, g.Name("a"))
		}
		(<-startCall(t, g.With(guard.NoWait()).Name("a"))).is(t, guard.ErrHeld, time.Second)
		time.Sleep(time.Minute)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The first call gives up while its lease is on the way, and that lease has the wrong TTL for the second.
func TestAWaitThatEndsAfterAnUnsuitableGrantIsContention(t *testing.T) {
	const trip = 100 * time.Millisecond
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, acrossLink(store, always(trip)))
		lease := rival(t, store, "a", time.Hour)
		first := startCall(t, g.Name("a").Wait(time.Second+trip/2))
		second := startCall(t, g.With(guard.TTL(time.Minute)).Name("a").Wait(time.Second+trip+trip/4))
		time.Sleep(time.Second)
		require.NoError(t, store.Release(t.Context(), lease))
		(<-first).is(t, guard.ErrHeld, time.Second+trip/2)
		(<-second).is(t, guard.ErrHeld, time.Second+trip+trip/4)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The name was held all the time, though nobody has heard yet who has it now.
func TestAWaitThatEndsAfterAHandOverIsNoOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(10 * time.Millisecond) // a healthy network
			return f.Store.Acquire(ctx, r)
		}
		g := newGuard(t, f, guard.TTL(time.Minute))
		one, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		go func() {
			time.Sleep(4995 * time.Millisecond)
			_ = one.Release()
		}()
		err = guard.Do(t.Context(), g.Name("a").Wait(5*time.Second), nothing)
		t.Log(err)
		if errors.Is(err, guard.ErrUnavailable) {
			t.Error("a held name is told as an outage")
		}
		require.NoError(t, g.Close(t.Context()))
	})
}
