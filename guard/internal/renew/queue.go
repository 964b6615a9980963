package renew

import (
	"container/heap"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// The methods of this file are called with r.mu held.

// schedule sets when l is due. Nothing is due after its end.
func (r *Renewer) schedule(l *Lease, next time.Time, now Moment) {
	if end := l.term.end(now); end.Before(next) {
		next = end
	}
	r.due.put(l, next)
	r.arm(now)
}

// remove leaves the timer alone: that it rings once in vain costs less than moving it each time.
func (r *Renewer) remove(l *Lease) {
	l.unqueue()
	if l.stop != nil {
		l.stop()
	}
}

// lose ends a lease. The caller tells the holder.
func (r *Renewer) lose(l *Lease) {
	l.lost = true
	l.cutOff = l.cutOff || l.requests > 0
	r.remove(l)
}

// arm sets the timer to the next event, at most sleepCheck away.
func (r *Renewer) arm(now Moment) {
	var next time.Time
	switch {
	case len(r.backlog) > 0:
		next = r.due.firstOr(r.backlog.firstOr(now.Add(probeEvery)))
	case len(r.due) > 0:
		next = r.due[0].next
	default:
		return
	}
	if !r.rings.IsZero() && !next.Before(r.rings) {
		return
	}
	polls := canSleep || r.Failovers != nil
	if check := now.Add(sleepCheck); polls && check.Before(next) {
		next = check
	}
	r.rings = next
	r.timer = timers.Rearm(r.timer, next.Sub(now.Time), r.tick)
}

// tick does what is due. Renewals go out a little early together with others.
func (r *Renewer) tick() {
	var lost []*Lease
	failovers := 0
	if r.Failovers != nil {
		failovers = r.Failovers()
	}
	r.mu.Lock()
	r.rings = time.Time{}
	now := lookClosely()
	if endsMayHaveMoved := now.sleptSince(r.seen) > 0 || failovers != r.failovers; endsMayHaveMoved {
		for len(r.backlog) > 0 {
			r.due.put(r.backlog[0], now.Time)
		}
		for _, l := range r.due { // all at one time are a heap
			l.next = now.Time
		}
	}
	r.seen, r.failovers = now, failovers
	for len(r.due) > 0 {
		l := r.due[0]
		end, early := l.term.end(now), min(l.ttl/75, together)
		if !l.next.Before(end) {
			early = 0
		}
		if l.next.After(now.Add(early)) {
			break
		}
		r.enqueue(l, end, now)
	}
	for len(r.backlog) > 0 && !now.Before(r.backlog[0].next) {
		lost = append(lost, r.backlog[0])
		r.lose(r.backlog[0])
	}
	r.dispatch(now)
	r.probe(now)
	r.arm(now)
	r.mu.Unlock()
	for _, l := range lost {
		l.holder.Lose(l, l.err)
	}
}

// queue is a heap of leases by when to look at them.
type queue []*Lease

// put moves l into q, or to its new position there.
func (q *queue) put(l *Lease, next time.Time) {
	l.unqueue()
	l.queue, l.next = q, next
	heap.Push(q, l)
}

func (l *Lease) unqueue() {
	if l.queue != nil {
		heap.Remove(l.queue, int(l.slot))
		l.queue = nil
	}
}

// firstOr returns the earliest time in q, or t if that is earlier.
func (q *queue) firstOr(t time.Time) time.Time {
	if len(*q) > 0 && (*q)[0].next.Before(t) {
		return (*q)[0].next
	}
	return t
}

func (q *queue) Len() int           { return len(*q) }
func (q *queue) Less(i, j int) bool { return (*q)[i].next.Before((*q)[j].next) }
func (q *queue) Swap(i, j int) {
	a := *q
	a[i], a[j] = a[j], a[i]
	a[i].slot, a[j].slot = int32(i), int32(j)
}

// Push is for package heap.
func (q *queue) Push(l any) {
	l.(*Lease).slot = int32(len(*q))
	*q = append(*q, l.(*Lease))
}

// Pop is for package heap.
func (q *queue) Pop() any {
	last := len(*q) - 1
	l := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return l
}
