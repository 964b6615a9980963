package cas_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// A process learns its round trip from its first read, and its turn has to allow for it.
func TestAWaiterKeepsItsTurnInTheFirstCallOfItsProcess(t *testing.T) {
	for _, trip := range []time.Duration{80 * time.Millisecond, 150 * time.Millisecond} {
		for _, warm := range []bool{true, false} {
			t.Run(fmt.Sprint(trip, " warm ", warm), func(t *testing.T) {
				onTable(t, func(f fleet) {
					l, err := guard.Acquire(f.Context(), f.start(trip).Name("x"))
					require.NoError(f, err)
					var all sync.WaitGroup
					var order []int
					for i := range 5 {
						p := f.start(trip)
						if warm {
							p.holders(f, "other")
						}
						all.Go(func() {
							assert.NoError(f, guard.Do(f.Context(), p.Name("x"), func(context.Context) error { order = append(order, i); return nil }))
						})
						time.Sleep(time.Second)
					}
					require.NoError(f, l.Release())
					all.Wait()
					assert.Equal(f, []int{0, 1, 2, 3, 4}, order)
				})
			})
		}
	}
}

// assertServedInOrder lets waiters arrive one by one behind holder, which then keeps the name for hold.
func assertServedInOrder(f fleet, holder process, waiters int, trip, hold time.Duration) {
	l, err := guard.Acquire(f.Context(), holder.Name("x"))
	require.NoError(f, err)
	var all sync.WaitGroup
	var arrived, served []int
	for i := range waiters {
		p := f.start(trip)
		arrived = append(arrived, i)
		all.Go(func() {
			assert.NoError(f, guard.Do(f.Context(), p.Name("x"), func(context.Context) error { served = append(served, i); return nil }))
		})
		time.Sleep(10 * trip)
	}
	time.Sleep(hold)
	require.NoError(f, l.Release())
	all.Wait()
	assert.Equal(f, arrived, served)
}

// All waiters ask again when the lease that they saw would end, and the inbox takes only 16 of their notes.
func TestMoreWaitersThanAnInboxTakesKeepTheirOrderDuringALongHold(t *testing.T) {
	onTable(t, func(f fleet) {
		const trip = 10 * time.Millisecond
		assertServedInOrder(f, f.start(trip), 24, trip, time.Minute)
	})
}
