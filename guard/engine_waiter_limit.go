package guard

import "time"

// This file has the time limit of a wait, and the evidence from which [queue.waitError] makes its error. It also serves
// [call.awaitLimit], in which a call that was passed over waits outside the queue. Guard.mu is held.

// waitLimit returns when w gives up whatever its schedule says, or zero if it has no such limit. The caller's own
// wait limit comes first. Without one, a call waits for outageLimit in an outage, unless it has a deadline or WaitBy.
func (w *waiter) waitLimit() time.Time {
	if w.delayed {
		return w.began.Add(max(w.storeTimeout(), delayLimit))
	}
	if w.waitsLongerForStore() && w.waitsForHolder() {
		return w.began.Add(w.wait)
	}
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

// waitsForHolder reports whether a holder is known to keep w out, or w was passed over for other calls.
func (w *waiter) waitsForHolder() bool { return !w.isQueued() || w.queue.knownHolder(w.demand) != nil }

// giveUpAt returns the earlier of w's deadline and its [waiter.waitLimit], or zero if it has neither.
func (w *waiter) giveUpAt() time.Time {
	deadline, _ := w.ctx.Deadline()
	return earliest(deadline, w.waitLimit())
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
	if w.queue.obstacle == storeDown {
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

// passedOverError returns the error that any other wait would get in the queue that w has left. If that queue is gone,
// it blames the holders that have kept w out.
func (w *waiter) passedOverError() error {
	q := w.queue
	if q.core.queues[w.name] != q {
		return q.waitError(w.demand, w.heldBy(State{Name: w.name}), true)
	}
	return q.waitError(w.demand, w.lastAnswer(), true)
}
