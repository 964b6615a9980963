package guard

import "time"

// This file is the last attempt of a waiting call: the one with which its schedule ends, or the extra one
// before a limit that would end a pause. Guard.mu is held.

// isScheduleOver reports whether w's policy allows no further attempt.
func (w *waiter) isScheduleOver() bool {
	s := w.schedule()
	return s != nil && s.step == stepLast
}

// settleLastAttempt returns the error that ends w's wait if its last attempt is known to have failed. Otherwise
// the next answer decides.
func (w *waiter) settleLastAttempt() error {
	q := w.queue
	switch {
	case w.followsExtraAttempt(): // Without that attempt the call would have waited until its limit, so it still does.
	case q.holder != nil && !q.isReleasing():
		return w.heldBy(q.holderState())
	case q.isReleasing() || q.acquisition.answer == nil: // A release or a request is on its way.
		w.listen()
	case w.isAttemptAnswered():
		return w.errorFor(q.acquisition.answer)
	default: // The last request is older than the attempt, and the obstacle may have gone since.
		w.listen()
		q.bookNow()
	}
	return nil
}

// planExtraAttempt returns when to ask once more during a pause that begins now and lasts until next. That
// is zero if the next attempt comes in time for w's limit, or if no answer could.
//
// The attempt is made a second before the limit, which leaves time to connect, or after half of the remaining
// time if that is later.
func (w *waiter) planExtraAttempt(next time.Time) time.Time {
	limit := w.giveUpAt()
	if limit.IsZero() || w.hadExtraAttempt() {
		return time.Time{}
	}
	trip := max(w.guard.health.RoundTrip(), pauseMargin)
	lead := min(w.guard.health.Limit(tryLimit), time.Until(limit)/2)
	timeToAnswer := max(lead/4, trip) // A quarter of the usual lead is minSilence, which a healthy store may take.
	comesInTime := limit.Sub(next) > timeToAnswer
	if comesInTime || lead < trip {
		return time.Time{}
	}
	return limit.Add(-lead)
}

// makeExtraAttempt books a request that the schedule does not count, so its failure ends no wait.
func (w *waiter) makeExtraAttempt(s *schedule) {
	s.extra = time.Time{}
	if w.queue.polls() {
		w.extraFor, s.hadExtra = w.giveUpAt(), true
		w.bookAttempt()
	}
}

// hadExtraAttempt reports whether w has made the extra attempt before its present limit.
func (w *waiter) hadExtraAttempt() bool {
	return !w.extraFor.IsZero() && w.extraFor.Equal(w.giveUpAt())
}

// followsExtraAttempt reports whether w has changed to its present schedule only with its extra attempt, which
// found an outage in place of a holder or the reverse.
func (w *waiter) followsExtraAttempt() bool {
	s := w.schedule()
	return s != nil && !s.hadExtra && w.hadExtraAttempt()
}
