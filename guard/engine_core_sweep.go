package guard

import (
	"container/heap"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// sweep ends requests at their deadlines, with one timer for all of them. Starting a timer often wakes
// another thread, so a request that is answered leaves this one alone. It then fires in vain about once
// per time limit, however many requests there are. Guard.mu protects it, and is held for its methods.
type sweep struct {
	flights flights
	timer   *time.Timer
	next    time.Time // The timer fires then. It is zero if the timer is stopped.
}

// flight is the time limit of the request that a call sends while it is alone, and later that of its first release.
type flight struct {
	deadline      time.Time
	done          atomic.Value // It is the channel of [releasing], once somebody needs one.
	index         int32        // It is the call's index in sweep.flights, while watched is set.
	watched, late bool
}

// watch gives c's request the time limit within, counted from now.
func (g *core) watch(c *call, now time.Time, within time.Duration) {
	c.flight = flight{deadline: now.Add(within), late: within <= 0}
	heap.Push(&g.flights, c)
	if c.flight.late {
		g.unwatch(c)
	} else if g.next.IsZero() || c.flight.deadline.Before(g.next) {
		g.sweepAt(c.flight.deadline)
	}
}

// unwatch ends the time limit of c's request, and reports whether it was answered in time. It ends the context of a
// release in any case, and that of an acquisition if it is late. It may be called again.
func (g *core) unwatch(c *call) bool {
	f := &c.flight
	if f.watched {
		heap.Remove(&g.flights, int(f.index))
		if c.phase == phaseDone && !f.done.CompareAndSwap(nil, closedChannel) {
			close(f.done.Load().(chan struct{}))
		} else if f.late {
			c.cancel(errSilent)
		}
	}
	return !f.late
}

// sweepAt sets the timer, which ends all requests that are late by then.
func (g *core) sweepAt(next time.Time) {
	g.next = next
	g.timer = timers.Rearm(g.timer, time.Until(next), g.endLateRequests)
}

// endLateRequests is the function of the timer. It takes Guard.mu itself.
func (g *core) endLateRequests() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for now := time.Now(); len(g.flights) > 0 && !now.Before(g.flights[0].flight.deadline); {
		g.flights[0].flight.late = true
		g.unwatch(g.flights[0])
	}
	g.next = time.Time{}
	if len(g.flights) > 0 {
		g.sweepAt(g.flights[0].flight.deadline)
	}
}

// flights is a heap of the watched calls, ordered by deadline.
type flights []*call

func (h *flights) Len() int           { return len(*h) }
func (h *flights) Less(i, j int) bool { return (*h)[i].flight.deadline.Before((*h)[j].flight.deadline) }
func (h *flights) Swap(i, j int) {
	a := *h
	a[i], a[j] = a[j], a[i]
	a[i].flight.index, a[j].flight.index = a[j].flight.index, a[i].flight.index
}

func (h *flights) Push(x any) {
	c := x.(*call)
	c.flight.index, c.flight.watched, *h = int32(len(*h)), true, append(*h, c)
}

func (h *flights) Pop() any {
	last := len(*h) - 1
	(*h)[last].flight.watched = false
	(*h)[last], *h = nil, (*h)[:last]
	return nil
}
