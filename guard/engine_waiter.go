package guard

import (
	"container/list"
	"time"
)

// waiter decides for a queued call when to ask again (engine_waiter_schedule.go) and when to give up: at its time limit
// (engine_waiter_limit.go), or at the end of its schedule (engine_waiter_last_attempt.go).
//
// It needs only the call's demand and its queue for that. It books requests, but does not leave the queue: whoever gets
// an error from it has to withdraw the call.
//
// Guard.mu protects the fields, and is held when a method is called.
type waiter struct {
	*demand

	queue     *queue        // The call waits in this queue. If it has to wait again, it gets a new waiter.
	position  *list.Element // It is in queue.waiting, and nil once the wait is over.
	listening *list.Element // It is in queue.listeners, or nil.
	notified  chan struct{} // It has room for one notification, which the caller awaits without Guard.mu.
	err       error         // It says why the wait has ended without a lease.

	extraFor  time.Time    // It has had its extra attempt before this limit, see planExtraAttempt.
	before    requestCount // The queue had come this far when the call joined.
	schedules *schedules   // It is nil for the default back-off, which the queue runs for all such calls.
}

// newWaiter returns a waiter without a position. It ignores the requests that atJoin counts.
func newWaiter(d *demand, q *queue, atJoin requestCount) *waiter {
	return &waiter{demand: d, queue: q, notified: make(chan struct{}, 1), before: atJoin, schedules: newSchedules(d)}
}

func (w *waiter) isQueued() bool { return w.position != nil }
func (w *waiter) isFirst() bool  { return w.position == w.queue.waiting.Front() }

// advance does what is due. It returns the error that ends the wait, or else when to call it again. That is
// zero if w will be notified. It unlocks Guard.mu while a retry policy runs, so others may end the wait meanwhile.
func (w *waiter) advance() (next time.Time, err error) {
	if w.isExtendedBy(w.queue.storeAnswer()) {
		w.delayed = true
	}
	limit := w.waitLimit()
	if w.ctx.Err() != nil || reached(limit) {
		return limit, w.queue.waitError(w.demand, w.lastAnswer(), w.wasKeptOut())
	}
	next, err = w.followSchedule()
	return earliest(limit, next), err
}

// listen has the next answer announced to w's call.
func (w *waiter) listen() {
	if w.listening == nil {
		w.listening = w.queue.listeners.PushBack(w.position.Value)
	}
}

func (w *waiter) stopListening() {
	if w.listening != nil {
		w.queue.listeners.Remove(w.listening)
		w.listening = nil
	}
}
