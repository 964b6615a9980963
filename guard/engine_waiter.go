package guard

import (
	"container/list"
	"time"
)

// waiter decides for a queued call when to ask again (engine_waiter_schedule.go), when to give up
// (engine_waiter_last_attempt.go) and with which error (engine_queue_error.go).
//
// It needs only the call's demand and its queue for that. It books requests, but does not leave the queue:
// whoever gets an error from it has to withdraw the call.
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

// newWaiter returns a waiter without a position. It ignores the requests that are counted in the argument before.
func newWaiter(d *demand, q *queue, before requestCount) *waiter {
	return &waiter{demand: d, queue: q, notified: make(chan struct{}, 1), before: before, schedules: newSchedules(d)}
}

func (w *waiter) isQueued() bool { return w.position != nil }
func (w *waiter) isFirst() bool  { return w.position == w.queue.waiting.Front() }

// advance does what is due. It returns the error that ends the wait, or else when to call it again. That is
// zero if w will be notified. It unlocks Guard.mu while a retry policy runs, so others may end the wait meanwhile.
func (w *waiter) advance() (next time.Time, err error) {
	limit := w.waitLimit()
	if w.ctx.Err() != nil || reached(limit) {
		return limit, w.queue.waitError(w.demand, w.lastAnswer(), w.wasKeptOut())
	}
	next, err = w.followSchedule()
	return earliest(limit, next), err
}

// waitLimit returns when w gives up whatever its schedule says, or zero if it has no such limit.
func (w *waiter) waitLimit() time.Time {
	if w.wait >= 0 {
		return w.began.Add(w.storeTimeout())
	}
	if w.queue.obstacle != storeDown {
		return time.Time{}
	}
	_, hasDeadline := w.ctx.Deadline()
	followsWaitBy := w.schedules != nil && w.guard.policy.backoff == nil
	if hasDeadline || followsWaitBy {
		return time.Time{}
	}
	return latest(w.began, w.queue.acquisition.silent).Add(outageLimit)
}

// giveUpAt returns the earlier of w's deadline and its [waiter.waitLimit], or zero if it has neither.
func (w *waiter) giveUpAt() time.Time {
	deadline, _ := w.ctx.Deadline()
	return earliest(deadline, w.waitLimit())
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

// lastAnswer returns what is known to keep w out, or nil. An outage counts only if a
// request has failed since w joined.
func (w *waiter) lastAnswer() error {
	q := w.queue
	if q.obstacle == storeDown && q.requests.answered > w.before.answered {
		return q.acquisition.answer
	}
	if held := q.knownHolder(w.demand); held != nil {
		return held
	}
	return nil
}

// wasKeptOut reports whether other calls have had the name while w waited for it. A call that does not wait
// needs a refusal: Try skips its work after ErrHeld, so a slow link must not pass for a full semaphore.
func (w *waiter) wasKeptOut() bool {
	now, before := w.queue.requests.contention, w.before.contention
	if w.wait == 0 {
		return now.refusals > before.refusals
	}
	h := w.queue.holder
	sawItWork := h != nil && w.began.Before(h.began.Add(h.ended)) // That holder is releasing the name now.
	return sawItWork || now != before
}

// limitingSchedule returns the schedule that ends w's wait for a holder, or nil.
func (w *waiter) limitingSchedule() *schedule {
	if w.queue.obstacle == storeDown || w.outlastsBackoff() {
		return nil
	}
	return w.schedule()
}

// failAttempts lets the attempts of s that are due fail without a request. It returns the time of the next, or that
// s allows no more. s may be nil.
func (w *waiter) failAttempts(s *schedule) (next time.Time, exhausted bool) {
	if s == nil {
		return time.Time{}, false
	}
	for s.step != stepLast && reached(s.attempt) {
		w.beginPause(s)
	}
	return s.attempt, s.step == stepLast
}

// passedOverError returns the error of any other wait in the queue that w has left. If that queue is gone, it blames
// the holders that have kept w out.
func (w *waiter) passedOverError() error {
	q := w.queue
	if q.core.queues[w.name] != q {
		return q.waitError(w.demand, w.heldBy(State{Name: w.name}), true)
	}
	return q.waitError(w.demand, w.lastAnswer(), true)
}
