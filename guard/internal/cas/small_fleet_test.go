package cas_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// These tests show what the rules for a crowd must leave alone.

// onSlowTable runs test with writes of 5 ms. It does so ten times, since a pause has a random length.
func onSlowTable(t *testing.T, test func(fleet)) {
	t.Helper()
	for range 10 {
		onTable(t, func(f fleet) {
			f.table.slowDown(5 * time.Millisecond)
			test(f)
		})
	}
}

// timeOutTogether lets the processes wait a second for "x", so that they race to leave the queue.
func (f fleet) timeOutTogether(processes []process) {
	var all sync.WaitGroup
	for _, p := range processes {
		all.Go(func() { _ = guard.Do(f.Context(), p.Name("x").Wait(time.Second), nothing) })
	}
	all.Wait()
}

// assertOrder lets the processes queue behind l one by one, and releases l after meanwhile has returned.
func (f fleet) assertOrder(l *guard.Lock, processes []process, meanwhile func()) {
	var all sync.WaitGroup
	var arrived, served []int
	for i, p := range processes {
		time.Sleep(100 * time.Millisecond)
		arrived = append(arrived, i)
		all.Go(func() {
			assert.NoError(f, guard.Do(f.Context(), p.Name("x"), func(context.Context) error { served = append(served, i); return nil }))
		})
	}
	meanwhile()
	require.NoError(f, l.Release())
	all.Wait()
	assert.Equal(f, arrived, served)
}

func TestAFewWaitersKeepTheirOrderAfterATimeout(t *testing.T) {
	onSlowTable(t, func(f fleet) {
		l, processes := must(guard.Acquire(f.Context(), f.start(nearby).Name("x"))), f.crowd(5, nearby)
		f.timeOutTogether(processes)
		f.assertOrder(l, processes, func() { time.Sleep(3 * time.Second) })
	})
}

func TestAFreeNameIsGrantedAfterAFewWaitersHaveLeft(t *testing.T) {
	onSlowTable(t, func(f fleet) {
		l, processes := must(guard.Acquire(f.Context(), f.start(nearby).Name("x"))), f.crowd(5, nearby)
		time.AfterFunc(990*time.Millisecond, func() { assert.NoError(f, l.Release()) })
		f.timeOutTogether(processes)
		time.Sleep(100 * time.Millisecond)
		assert.NoError(f, guard.Do(f.Context(), processes[0].Name("x").Wait(100*time.Millisecond), nothing))
	})
}

// The stall begins at each tenth of a second around the time at which the positions are refreshed.
func TestWaitersKeepTheirOrderThroughAStallOfTheServer(t *testing.T) {
	for after := 4 * time.Second; after < 7*time.Second; after += 100 * time.Millisecond {
		onTable(t, func(f fleet) {
			l := must(guard.Acquire(f.Context(), f.start(nearby, guard.TTL(6*time.Second)).Name("x")))
			f.assertOrder(l, f.crowd(4, nearby), func() {
				time.Sleep(after)
				f.table.stall("x", 1200*time.Millisecond)
				time.Sleep(4 * time.Second)
			})
		})
	}
}

// The other Guard has a request under way almost all the time, and keeps losing writes.
func TestAWaiterIsServedBesideAnImpatientGuardOnItsStore(t *testing.T) {
	onSlowTable(t, func(f fleet) {
		l, distant := must(guard.Acquire(f.Context(), f.start(nearby).Name("x"))), f.start(20*time.Millisecond)
		ctx, stop := context.WithCancel(f.Context())
		var impatient sync.WaitGroup
		for i, g := range []*guard.Guard{must(guard.New(distant.store)), f.start(nearby).Guard, f.start(nearby).Guard} {
			impatient.Go(func() {
				for pause(ctx, time.Duration(3+10*i)*time.Millisecond) == nil {
					_ = guard.Do(ctx, g.Name("x").Wait(50*time.Millisecond), nothing)
				}
				assert.NoError(f, g.Close(f.Context()))
			})
		}
		time.Sleep(time.Second)
		time.AfterFunc(time.Second, func() { assert.NoError(f, l.Release()) })
		assert.NoError(f, guard.Do(ctx, distant.Name("x").Wait(2*time.Second), nothing))
		stop()
		impatient.Wait()
	})
}

// The reader's claim loses to the writer's and is posted. A receipt that was never stored once passed for
// proof that this note was void.
func TestATryOfASharedLockThatLosesLeavesNoLeaseBehind(t *testing.T) {
	for _, c := range []struct{ hold, deadline time.Duration }{{0, time.Hour}, {50 * time.Millisecond, 10 * time.Millisecond}} {
		onSlowTable(t, func(f fleet) {
			writer, reader := f.start(nearby).Name("x"), f.start(2*nearby, guard.Shared()).Name("x")
			require.NoError(f, guard.Do(f.Context(), writer, nothing))
			var writing sync.WaitGroup
			writing.Go(func() {
				assert.NoError(f, guard.Do(f.Context(), writer, func(ctx context.Context) error { return pause(ctx, c.hold) }))
			})
			ctx, stop := context.WithTimeout(f.Context(), c.deadline)
			defer stop()
			_, _ = guard.Try(ctx, reader, nothing)
			writing.Wait()
			time.Sleep(200 * time.Millisecond)
			assert.NoError(f, guard.Do(f.Context(), writer.Wait(5*time.Second), nothing))
		})
	}
}
