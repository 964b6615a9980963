package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/collapse"
)

// This file keeps an overloaded lock useful. Once it has collapsed (package collapse), its queue passes over the calls
// that cannot finish before their deadline. Those never run, so the others keep their order. Guard.mu is held.

// histories has one history for each kind of holder, since a reader's work says nothing about a writer's.
type histories struct{ exclusive, shared collapse.History }

func (h *histories) of(d *demand) *collapse.History {
	if d.guard.policy.permits > 0 {
		return &h.shared
	}
	return &h.exclusive
}

// anyCollapsed is all that an ordinary hand-off has to ask. h may be nil.
func (h *histories) anyCollapsed() bool {
	return h != nil && (h.exclusive.Collapsed() || h.shared.Collapsed())
}

// recordTurn learns from a holder whose work has just ended.
func (q *queue) recordTurn(c *call) {
	if q.waiting.Len() == 0 && q.histories == nil { // The queue is about to be removed.
		return
	}
	deadline, counts := c.workDeadline()
	if !counts {
		return
	}
	if q.histories == nil {
		q.histories = &histories{}
	}
	held, left := c.ended-c.waited, deadline.Sub(c.began)-c.waited
	finished := c.exit == exitSucceeded && !c.gaveUp
	q.histories.of(&c.demand).AddTurn(collapse.Turn{
		Waited:    c.waited,
		Held:      held,
		Left:      left,
		Cancelled: c.ctx.Err() != nil,
		Succeeded: finished && !c.outlastedCaller(), // In its overtime it has finished too late for its caller.
	})
}

// passOverLateCalls is called before a lease is requested for the first call, or given to it. It does nothing unless
// the last call has time for its work, since a late call is better than none. So it never empties the queue.
func (q *queue) passOverLateCalls() {
	if !q.histories.anyCollapsed() || q.waiting.Len() < 2 || q.obstacle == storeDown {
		return
	}
	last := q.waiting.Back().Value.(*call)
	if q.isTooLate(last) {
		return
	}
	for c := q.first(); c != last && q.isTooLate(c); c = q.first() {
		q.dismiss(c, nil)
		c.moveTo(phasePassedOver)
		q.passedOver++
	}
}

// isTooLate reports whether the lock has collapsed, and c is unlikely to finish before its deadline.
func (q *queue) isTooLate(c *call) bool {
	h := q.histories.of(&c.demand)
	if !h.Collapsed() {
		return false
	}
	deadline, counts := c.workDeadline()
	return counts && h.TooLate(time.Since(c.began), time.Until(deadline))
}

// dropPassedOver stops counting a call that was passed over, when its wait has ended.
func (q *queue) dropPassedOver() { q.passedOver-- }
