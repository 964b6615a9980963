package guard

import (
	"container/heap"
	"context"
	"errors"
	"time"
)

// sweep ends requests at their deadlines, with one timer for all of them. Starting a timer often wakes
// another thread, so a request that is answered leaves this one alone. It then fires in vain about once
// per time limit, however many requests there are. Guard.mu protects it, and is held for its methods.
type sweep struct {
	flights flights
	timer   *time.Timer
	next    time.Time // The timer fires then. It is zero if the timer is stopped.
}

// flight is a request that waits for its answer. An acquisition ends through cancel. For a release
// the flight is itself the context, which behaves like one of context.WithDeadline.
type flight struct {
	deadline      time.Time
	cancel        context.CancelCauseFunc
	values        context.Context
	done          chan struct{}
	index         int32
	watched, late bool
}

func (g *core) watch(f *flight, now time.Time) {
	heap.Push(&g.flights, f)
	if g.next.IsZero() || f.deadline.Before(g.next) {
		g.sweepAt(f.deadline, now)
	}
}

// unwatch reports whether f was answered in time. It may be called again.
func (g *core) unwatch(f *flight) bool {
	if f.watched {
		if heap.Remove(&g.flights, int(f.index)); f.done != nil {
			close(f.done)
		} else if f.late {
			f.cancel(errSilent)
		}
	}
	return !f.late
}

func (g *core) sweepAt(next, now time.Time) {
	if g.next = next; g.timer != nil {
		g.timer.Reset(next.Sub(now))
		return
	}
	g.timer = time.AfterFunc(next.Sub(now), func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		now := time.Now()
		for len(g.flights) > 0 && !now.Before(g.flights[0].deadline) {
			g.flights[0].late = true
			g.unwatch(g.flights[0])
		}
		if g.next = (time.Time{}); len(g.flights) > 0 {
			g.sweepAt(g.flights[0].deadline, time.Now())
		}
	})
}

// flights is a heap by deadline.
type flights []*flight

func (h *flights) Len() int           { return len(*h) }
func (h *flights) Less(i, j int) bool { return (*h)[i].deadline.Before((*h)[j].deadline) }
func (h *flights) Swap(i, j int) {
	a := *h
	a[i], a[j] = a[j], a[i]
	a[i].index, a[j].index = a[j].index, a[i].index
}

func (h *flights) Push(x any) {
	f := x.(*flight)
	f.index, f.watched, *h = int32(len(*h)), true, append(*h, f)
}

func (h *flights) Pop() any {
	last := len(*h) - 1
	(*h)[last].watched = false
	(*h)[last], *h = nil, (*h)[:last]
	return nil
}

func (f *flight) Deadline() (time.Time, bool) { return f.deadline, true }
func (f *flight) Done() <-chan struct{}       { return f.done }
func (f *flight) Value(key any) any           { return context.WithoutCancel(f.values).Value(key) }

func (f *flight) Err() error {
	select {
	case <-f.done:
	default:
		return nil
	}
	if f.late {
		return context.DeadlineExceeded
	}
	return context.Canceled
}

// limited shows the store a wait limit, at which the sweep cancels the embedded context, as a deadline.
type limited struct {
	context.Context
	deadline time.Time
}

func (l *limited) Deadline() (time.Time, bool) {
	if outer, ok := l.Context.Deadline(); ok && outer.Before(l.deadline) {
		return outer, true
	}
	return l.deadline, true
}

// Value hides the embedded context from package context, so that derived contexts get l's error.
func (l *limited) Value(key any) any { return context.WithoutCancel(l.Context).Value(key) }

func (l *limited) Err() error {
	err := l.Context.Err()
	if err != nil && errors.Is(context.Cause(l.Context), errSilent) {
		return context.DeadlineExceeded
	}
	return err
}
