package timing_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func startWithClocks(t *testing.T, secondsAhead ...int) (ns nodes) {
	t.Helper()
	for _, ahead := range secondsAhead {
		s := redistest.NodesWithClock(t, 1, time.Duration(ahead)*time.Second)[0]
		ns = append(ns, node{s, s.Client(t)})
	}
	return ns
}

// arrivalGap separates arrivals whose times have to be corrected, which is exact only to within a round trip.
const arrivalGap = 250 * time.Millisecond

func TestWaitersAreServedInOrderWithClocksApart(t *testing.T) {
	for _, offsets := range [][]int{{-5, 0, 5}, {0, 5, -5, 0, 5}, {-605, -600, -595}} {
		t.Run(fmt.Sprint(offsets), func(t *testing.T) {
			ns, ts := startWithClocks(t, offsets...), &turns{}
			release := ns.hold(t)
			for i := range 5 {
				time.Sleep(arrivalGap)
				ts.join(t, ns, i)
				ns.awaitQueue(t, i+1)
			}
			ns.awaitOrder(t, "0", "1", "2", "3", "4")
			release()
			ts.Wait()
			assert.Equal(t, []int{0, 1, 2, 3, 4}, ts.order)
		})
	}
}

func TestANewcomerQueuesLastAfterTheClocksWereSetBack(t *testing.T) {
	ns := startWithClocks(t, 0, 0, 0)
	release := ns.hold(t)
	ts := ns.lineUp(t, 1, ns)
	for _, n := range ns {
		n.SetClock(-30 * time.Second)
	}
	time.Sleep(arrivalGap)
	ts.join(t, ns, 1)
	ns.awaitOrder(t, "0", "1")
	release()
	ts.Wait()
	assert.Equal(t, []int{0, 1}, ts.order)
}

func TestANewcomerQueuesLastAlthoughItNeverHeardTheMiddleClock(t *testing.T) {
	ns := startWithClocks(t, 6, 1, 11)
	release := ns[1:].hold(t)
	ns[:1].hold(t)
	ts := ns.lineUp(t, 1, ns)
	ns[0].ResetStats()
	ns[0].awaitRequests(t, 3) // The first waiter knows all three clocks now.
	ns[0].Kill()
	time.Sleep(arrivalGap)
	ts.join(t, ns, 1)
	ns[1:].awaitOrder(t, "0", "1")
	release()
	ts.Wait()
	assert.Equal(t, []int{0, 1}, ts.order)
}

// The time that a request takes must not count as the nodes' clocks being ahead.
func TestASlowRequestCostsNoPosition(t *testing.T) {
	ns := start(t, 3)
	defer ns.hold(t)()
	slow, first, second := ns.process(t, noGrace, redlock.NodeLimit(5*time.Second)), waiting(), waiting()
	for _, link := range slow.links {
		link.Delay(100*time.Millisecond, 0)
	}
	first.Label = "first"
	_ = refused(t, slow, first)
	_ = refused(t, ns.process(t, noGrace), second)
	ns.awaitQueue(t, 2)
	assert.Contains(t, ns[0].rdb.HGet(t.Context(), waitersKey, ns[0].queue()[0]).Val(), "|first")
}
