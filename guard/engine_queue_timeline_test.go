package guard_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// blame is a blocker by its trace.
type blame struct {
	trace string
	time  time.Duration
}

func blamesOf(o guard.Outcome) (blames []blame) {
	for b := o.Blocker; b != nil; b = b.Next {
		blames = append(blames, blame{b.Trace, b.For})
	}
	return blames
}

// turn is the record of one call.
type turn struct {
	trace              string
	began, from, until time.Time
	seen               recorder
}

// trueBlames returns what the doc comment of Blocker promises for the wait of one turn.
func trueBlames(turns []turn, waiter *turn) (blames []blame) {
	for i := range turns {
		if h := &turns[i]; h.from.Before(waiter.from) && h.until.After(waiter.began) {
			blames = append(blames, blame{h.trace, min(h.until.Sub(h.from), h.until.Sub(waiter.began))})
		}
	}
	slices.SortFunc(blames, func(a, b blame) int { return cmp.Compare(b.time, a.time) })
	for len(blames) > 8 || len(blames) > 1 && blames[len(blames)-1].time < 10*time.Millisecond {
		blames = blames[:len(blames)-1]
	}
	return blames
}

func TestAWaitBlamesItsLongestHoldersWithTheirExactTimes(t *testing.T) {
	for seed := range uint64(40) {
		bubble(t, func(t *testing.T) {
			d, store := dice{rand.New(rand.NewPCG(seed, 0))}, memstore.New()
			replicas := []*guard.Guard{newGuard(t, store)}
			if seed%2 == 1 { // A hand-off in another process would count for the call before it.
				replicas = []*guard.Guard{newGuard(t, store, guard.Fair()), newGuard(t, store, guard.Fair()), newGuard(t, store, guard.Fair())}
			}
			turns := make([]turn, 60)
			var all sync.WaitGroup
			for i := range turns {
				c, g := &turns[i], replicas[d.IntN(len(replicas))]
				arrival, work := d.upTo(10*time.Second), d.upTo(time.Millisecond<<d.IntN(13))
				all.Go(func() {
					time.Sleep(arrival)
					c.trace, c.began = fmt.Sprint("call-", i), time.Now()
					assert.NoError(t, guard.Do(guard.WithTrace(t.Context(), c.trace), g.With(guard.Observe(&c.seen)).Name("a"), func(context.Context) error {
						c.from, c.until = time.Now(), time.Now().Add(work)
						time.Sleep(work)
						return nil
					}))
				})
			}
			all.Wait()
			for i := range turns {
				require.Equal(t, trueBlames(turns, &turns[i]), blamesOf(turns[i].seen.last(t)), "seed %d, call %d", seed, i)
			}
		})
	}
}

func TestACallThatGaveUpIsNotBlamedForTheLeaseOfTheNext(t *testing.T) {
	for _, kind := range []guard.Option{guard.Fair(), guard.Shared()} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			middle := newGuard(t, store, kind)
			observedCall(t, newGuard(t, store), "first", time.Second)
			impatient := observedCall(t, middle.With(guard.Wait(time.Millisecond)), "impatient", 0)
			observedCall(t, middle, "slow", 3*time.Second)
			last := observedCall(t, newGuard(t, store), "last", 0)
			assert.Equal(t, []blame{{"first", time.Millisecond}}, blamesOf(<-impatient))
			assert.Equal(t, []blame{{"slow", 3 * time.Second}, {"first", time.Second}}, blamesOf(<-last))
		})
	}
}

func TestAnOutageIsNotBlamedOnTheHolderBeforeIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		observedCall(t, newGuard(t, store.Store), "first", time.Second)
		waiter := observedCall(t, newGuard(t, store), "waiter", 0)
		store.mode.Store(refuses)
		time.Sleep(10 * time.Second)
		store.mode.Store(passes)
		assert.Equal(t, []blame{{"first", time.Second}}, blamesOf(<-waiter))
	})
}

func TestEveryWaiterOfABurstHearsOfTheHolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, seen := script{start: time.Now(), latency: time.Millisecond}.store(), &recorder{}
		rival(t, store, "a", time.Minute)
		g := newGuard(t, store, guard.Observe(seen))
		for range 3 {
			startCall(t, g.Name("a"))
		}
		time.Sleep(time.Second)
		assert.Equal(t, []guard.Kind{guard.Waiting, guard.Waiting, guard.Waiting}, seen.kinds())
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestTheTimelineOfAnEndlessWaitStaysShort(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d, store := dice{rand.New(rand.NewPCG(1, 0))}, newFaults()
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			holder := guard.State{Holder: fmt.Sprint("holder-", store.acquires.Load()), RetryIn: d.upTo(time.Second)}
			return guard.Lease{}, &guard.HeldError{State: holder, Wake: make(chan struct{})}
		}
		g := newGuard(t, store)
		observedCall(t, g, "standby", 0)
		time.Sleep(3 * time.Hour)
		assert.Greater(t, store.acquires.Load(), int32(20_000))
		assert.Less(t, guard.Tenures(g, "a"), 128)
		require.NoError(t, g.Close(t.Context()))
	})
}

// answering returns a store that gives the refusals in turn, and then grants the name.
func answering(refusals ...*guard.HeldError) *faults {
	store := newFaults()
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if n := int(store.acquires.Load()); n <= len(refusals) {
			return guard.Lease{}, refusals[n-1]
		}
		return store.Store.Acquire(ctx, r)
	}
	return store
}

// refusalFor makes the waiter ask again after d.
func refusalFor(d time.Duration, holder guard.State) *guard.HeldError {
	holder.RetryIn = d - time.Millisecond
	return &guard.HeldError{State: holder, Wake: make(chan struct{})}
}

func TestAHolderThatIsSeenLateIsBlamedFromItsGrant(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := answering(refusalFor(3*time.Second, guard.State{Trace: "first"}), refusalFor(time.Second, guard.State{Trace: "second", Age: 2 * time.Second}))
		assert.Equal(t, []blame{{"second", 3 * time.Second}, {"first", time.Second}}, blamesOf(<-observedCall(t, newGuard(t, store), "waiter", 0)))
	})
}

func TestAHolderFromBeforeTheRefusalIsNotBlamed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		held, reports := refusalFor(time.Second, guard.State{Trace: "present", Time: time.Now()}), make(chan guard.State, 1)
		reports <- guard.State{Trace: "former", Time: time.Now().Add(-time.Millisecond)}
		close(reports)
		held.Holders = reports
		assert.Equal(t, []blame{{"present", time.Second}}, blamesOf(<-observedCall(t, newGuard(t, answering(held)), "waiter", 0)))
	})
}

// If others wait at the store, the next call asks while the release is still on its way.
func TestARequestThatOvertakesAReleaseDoesNotBlameItsHolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			time.Sleep(100 * time.Millisecond)
			return store.Store.Release(ctx, l)
		}
		g := newGuard(t, store)
		observedCall(t, g, "first", 15*time.Second)
		observedCall(t, newGuard(t, store.Store), "elsewhere", time.Second)
		assert.Equal(t, []blame{{"first", 15 * time.Second}, {"elsewhere", time.Second}}, blamesOf(<-observedCall(t, g, "waiter", 0)))
	})
}

func TestARequestThatMayHaveBeenGrantedKeepsItsTrace(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			assert.Equal(t, "first", r.Trace)
			lease, err := store.Store.Acquire(ctx, r)
			if store.acquires.Load() == 2 { // The next call comes before this grant is reported as cancelled.
				time.Sleep(time.Minute)
				return guard.Lease{}, ctx.Err()
			}
			return lease, err
		}
		rival(t, store.Store, "a", time.Second)
		g := newGuard(t, store, guard.Shared())
		<-observedCall(t, g.With(guard.Wait(2*time.Second)), "first", 0)
		assert.NoError(t, (<-observedCall(t, g, "second", 0)).Err)
	})
}
