package guard

import (
	"math"
	"time"

	"github.com/holdfast-go/holdfast/retry"
)

// This file is how a waiting call follows its own schedule while it shares requests with others. Each
// attempt books a request. If that cannot go at once, the call assumes that the attempt fails as the last
// request did, and takes as long. So its pauses fall where they would if it were alone. It never gives up
// on an assumption: the last attempt waits for a real answer. Guard.mu is held, except in a policy.

// coalesceWindow is how long after one request the attempts of all calls but the first are gathered for the
// next. It is the longest pause of retry.Default, so that a crowd asks hardly more often than one call.
const coalesceWindow = 250 * time.Millisecond

// pauseMargin is added to each pause. A pause of zero is then no busy loop, and a server that counts whole
// milliseconds has ended a lease when it is asked again.
const pauseMargin = time.Millisecond

// longestPause leaves room to add to a pause without an overflow.
const longestPause = math.MaxInt64 / 2

// Ten thousand calls that each woke up every 10 ms would keep Guard.mu from everybody else. So once more than
// crowdFrom calls with a schedule wait, each further one adds sleepPerWaiter to the shortest sleep of all. That allows
// a large crowd about 10,000 wake-ups a second.
const (
	crowdFrom      = 128
	sleepPerWaiter = 100 * time.Microsecond
)

// schedules is the state of a waiting call that has the option Backoff or WaitBy.
type schedules struct {
	backoff, waitBy retry.Policy // Only waitBy may be nil.

	forHolder *schedule // It is suspended during an outage, so that a flapping store cannot renew it.
	forOutage *schedule
	outage    int // It is the number of the outage that forOutage belongs to.
}

// schedule is one run of a policy.
type schedule struct {
	policy  retry.Policy
	pauses  retry.Backoff // It starts when the first attempt has failed.
	stopped bool          // pauses has returned retry.Stop. Only the caller's goroutine uses these two.
	step    step
	attempt time.Time // The present attempt began then, or the next one will.
	request int       // Requests from this number on answer the present attempt.

	extra    time.Time // An extra attempt interrupts the present pause then, unless it is zero.
	hadExtra bool      // This run has made the extra attempt.
}

// step is what a schedule is waiting for.
type step int8

const (
	stepStart  step = iota // The first attempt has not booked its request yet.
	stepPause              // The next attempt is not due yet.
	stepAsk                // The attempt's request has gone at once.
	stepAssume             // The attempt's request goes later, or none is needed.
	stepLast               // The policy allows no further attempt.
)

// newSchedules returns nil for a call that follows the default back-off.
func newSchedules(d *demand) *schedules {
	backoff, waitBy := d.guard.policy.backoff, d.guard.policy.waitBy
	if d.plan.patient {
		waitBy = nil
	}
	if backoff == nil {
		backoff = waitBy
	}
	if backoff == nil || !d.queues() {
		return nil
	}
	return &schedules{backoff: backoff, waitBy: waitBy}
}

// schedule returns w's schedule for the present obstacle, or nil if it has none.
func (w *waiter) schedule() *schedule {
	q, all := w.queue, w.schedules
	if all == nil || q.obstacle == noObstacle {
		return nil
	}
	firstRequest := w.before.sent + 1
	if q.obstacle == storeDown {
		if all.outage != q.outages {
			all.outage = q.outages
			all.forOutage = &schedule{policy: all.backoff, attempt: latest(w.began, q.acquisition.downSince), request: firstRequest}
		}
		return all.forOutage
	}
	policy := all.waitBy
	if policy == nil && q.obstacle == heldPolling {
		policy = retry.Default // The queue polls by itself only for calls that have no schedules.
	}
	if policy == nil {
		return nil
	}
	if all.forHolder == nil {
		all.forHolder = &schedule{policy: policy, attempt: w.began, request: firstRequest}
	}
	return all.forHolder
}

// followSchedule takes the steps that are due, and returns as [waiter.advance] does.
func (w *waiter) followSchedule() (time.Time, error) {
	for w.isQueued() {
		q, s := w.queue, w.schedule()
		if s == nil {
			break
		}
		switch s.step {
		case stepStart:
			s.step = stepAssume
			if q.polls() && !w.isAttemptAnswered() {
				q.bookShared(w)
			}
		case stepPause:
			if reached(s.extra) {
				w.makeExtraAttempt(s)
			}
			if !reached(s.attempt) {
				return earliest(s.extra, s.attempt), nil
			}
			w.beginAttempt(s)
		case stepAsk, stepAssume:
			if end := w.attemptEnd(s); !reached(end) {
				w.listen()
				return end, nil
			}
			w.beginPause(s)
		case stepLast:
			return time.Time{}, w.settleLastAttempt()
		}
	}
	return time.Time{}, nil
}

// beginAttempt books a request, unless the queue would be notified of a change anyway.
func (w *waiter) beginAttempt(s *schedule) {
	q := w.queue
	s.step, s.request = stepAssume, q.requests.sent+1
	if !q.polls() {
		return
	}
	w.bookAttempt()
	if reached(q.acquisition.due) && !q.acquisition.inFlight {
		s.step = stepAsk
	}
}

// bookAttempt books a request for now if w is first, and otherwise one that others can share.
func (w *waiter) bookAttempt() {
	q := w.queue
	q.bookShared(w)
	if w.isFirst() {
		q.bookNow()
	}
}

// attemptEnd returns when the present attempt counts as failed, or zero if that depends on the next answer.
func (w *waiter) attemptEnd(s *schedule) time.Time {
	if !w.queue.polls() || w.isAttemptAnswered() {
		return s.attempt
	}
	acq := w.queue.acquisition
	hasSlowedDown := acq.inFlight && time.Since(acq.sentAt) > acq.took
	if s.step == stepAsk || hasSlowedDown {
		return time.Time{}
	}
	return s.attempt.Add(acq.took)
}

// isAttemptAnswered reports whether the last answer is that of a request from after w's present attempt began.
func (w *waiter) isAttemptAnswered() bool {
	if s := w.schedule(); s != nil {
		return w.queue.requests.answered >= s.request
	}
	return w.queue.requests.answered > w.before.sent
}

// beginPause asks the policy what follows a failed attempt. In a crowd it sleeps through several attempts at
// once, unless the queue polls at w's pace.
func (w *waiter) beginPause(s *schedule) {
	q := w.queue
	atLeast, perAttempt := w.guard.crowdPause(), time.Duration(0)
	if q.polls() {
		perAttempt = q.acquisition.took
		if w.isFirst() {
			atLeast = 0
		}
	}
	var sleep time.Duration
	skips := false
	w.guard.unlocked(func() {
		sleep = s.nextPause()
		for !s.stopped && sleep < atLeast {
			if pause := s.nextPause(); !s.stopped {
				sleep, skips = sleep+perAttempt+pause, true
			}
		}
	})
	if sleep == retry.Stop {
		s.step = stepLast
		return
	}
	s.step, s.attempt = stepPause, time.Now().Add(sleep)
	if !w.isQueued() { // Its wait has ended while the policy ran.
		return
	}
	s.extra = w.planExtraAttempt(s.attempt)
	if skips {
		q.pollUntil = latest(q.pollUntil, s.attempt)
		if q.polls() {
			q.bookShared(w)
		}
	}
}

// nextPause returns the policy's next pause, or retry.Stop. A policy that panics allows no further attempt.
func (s *schedule) nextPause() time.Duration {
	pause := retry.Stop
	if !s.stopped {
		callSafely("a retry policy", func() {
			if s.pauses == nil {
				s.pauses = s.policy.Cap(longestPause)() // This also applies the rules of package retry to a foreign schedule.
			}
			pause = s.pauses.NextBackOff()
		})
	}
	s.stopped = pause < 0
	if s.stopped {
		return retry.Stop
	}
	return pause + pauseMargin
}
