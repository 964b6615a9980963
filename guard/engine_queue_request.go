package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
	"github.com/holdfast-go/holdfast/retry"
)

// This file is how a queue asks the store, from top to bottom. After [call.settleFirst] a goroutine of the queue's own
// takes over, so that a call that gives up cancels nobody else's request. It pauses until a request is due, sends it
// for the first call, and passes the answer on (engine_queue_answer.go). Guard.mu is held when a function other than
// serve is called, and is unlocked for a pause or a request.

// acquisition is what a queue has asked of the store, and what the store has answered, since its last grant.
type acquisition struct {
	opener        *call       // This call was alone, and its first request is not settled. It has no position yet.
	releasedToken fence.Token // This was the token of the last holder in this process.

	request  Request // It is the last request, and has no Owner if the next one needs a new owner.
	known    bool    // The store may know that owner.
	inFlight bool
	sentAt   time.Time
	cancel   context.CancelFunc // It ends the request in flight.

	answer     error // It is the last refusal or outage, or nil.
	answeredAt time.Time
	took       time.Duration // The last answer took this long.
	silent     time.Time     // The store has owed a grant or a refusal since then. It is zero if it does not.
	downSince  time.Time     // The first request of the present outage was sent at this time.

	due      time.Time     // The next request is booked for this time, unless it is zero.
	rebooked chan struct{} // It interrupts a pause when due has changed.
	pace     retry.Backoff // It is the schedule of all calls with the default back-off.
}

var (
	errOver   = errors.New("guard: the wait is over") // The call's wait limit or its goroutine has ended.
	errSilent = errors.New("guard: no answer")        // The time limit of one attempt has ended.
)

// settleOpener records the answer to the first request of c, which was alone. It asks again if the store has retired
// that owner.
func (q *queue) settleOpener(ctx context.Context, c *call, got grant, answer error) (grant, error) {
	acq := q.acquisition
	acq.request, acq.sentAt, acq.silent = got.asked, got.term.Asked.Time, got.term.Asked.Time
	answer = q.handleAnswer(ctx, got, answer)
	if errors.Is(answer, ErrLost) {
		got, answer = q.ask(ctx, c)
	}
	acq.opener = nil
	return got, answer
}

// dropOpener takes over the first request of c, whose goroutine has called runtime.Goexit.
func (q *queue) dropOpener(c *call) {
	acq := q.acquisition
	acq.opener, acq.inFlight = nil, false
	acq.request = cmp.Or(acq.request, c.request(c.owner))
	acq.known = true // The store may have granted the request, so the queue has to repeat or abandon it.
	q.serveNext()
}

// serve asks the store until a call has the lease or none is left. It takes Guard.mu itself.
func (q *queue) serve() {
	q.core.mu.Lock()
	defer q.core.mu.Unlock()
	granted := false
	defer func() {
		if granted {
			return
		}
		if acq := q.acquisition; acq.inFlight { // A layer has called runtime.Goexit, which costs one call.
			acq.inFlight, acq.known, acq.due = false, true, time.Now()
			if first := q.first(); first != nil {
				q.dismiss(first, fmt.Errorf("%w: its goroutine exited", ErrUnavailable))
			}
		}
		q.serveNext()
	}()
	for !granted {
		q.pause()
		if q.waiting.Len() == 0 {
			return
		}
		granted = q.askForFirst()
	}
}

// pause returns when the store notifies the queue, or when a booked request is due.
func (q *queue) pause() {
	acq := q.acquisition
	if acq.answer == nil || q.waiting.Len() == 0 {
		return
	}
	held, refused := errors.AsType[*HeldError](acq.answer)
	if !refused {
		held = &HeldError{}
	}
	q.bookRoutine(held)
	if acq.rebooked == nil {
		acq.rebooked = make(chan struct{}, 1)
	}
	alarm := time.NewTimer(MaxTTL)
	defer alarm.Stop()
	for woken, holders := false, held.Holders; !woken && !reached(acq.due); {
		if acq.due.IsZero() {
			alarm.Stop()
		} else {
			timers.Restart(alarm, time.Until(acq.due))
		}
		var holder State
		changed := false
		q.core.unlocked(func() {
			select {
			case <-held.Wake:
				woken = true
			case holder, changed = <-holders:
				if !changed { // The store has closed the channel.
					holders = nil
				}
			case <-acq.rebooked:
			case <-alarm.C:
			}
		})
		if changed {
			q.handleHolder(holder)
		}
	}
}

// bookRoutine books the requests that no call's own schedule asks for. In an outage held is empty.
func (q *queue) bookRoutine(held *HeldError) {
	acq, first, now := q.acquisition, q.first(), time.Now()
	if q.needsPosition() || first.givesUpAfter(acq.answer) {
		q.book(now)
	}
	if held.RetryIn > 0 { // Nobody is notified if the holder dies.
		q.book(now.Add(min(held.RetryIn, MaxTTL) + pauseMargin))
	}
	reliesOnWake := held.Wake != nil && !ticket.IsWake(held.Wake)
	if first.plan.poll > 0 && q.obstacle != storeDown && !reliesOnWake {
		q.book(now.Add(first.plan.poll))
	}
	if held.Wake != nil {
		return
	}
	if q.waiting.Len() > q.scheduled {
		q.bookDefault()
	}
	if now.Before(q.pollUntil) {
		q.book(now.Add(coalesceWindow))
	}
	if first.atOnce {
		q.book(now.Add(keptWait / 4))
	}
}

// bookDefault books the next request of the default back-off. Its pauses are short, so only the first call gets
// an extra attempt.
func (q *queue) bookDefault() {
	acq, first := q.acquisition, q.first().waiter
	if acq.pace == nil {
		acq.pace = retry.Default()
	}
	next := time.Now().Add(acq.pace.NextBackOff() + pauseMargin)
	q.book(next)
	if first.schedules != nil {
		return
	}
	if extra := first.planExtraAttempt(next); !extra.IsZero() {
		first.extraFor = first.giveUpAt()
		q.book(extra)
	}
}

// needsPosition reports whether the store would not notify the first call, because the last refusal was for
// a call that did not wait or that wanted another kind of lease.
func (q *queue) needsPosition() bool {
	_, refused := errors.AsType[*HeldError](q.acquisition.answer)
	notifies := refused && q.obstacle == heldNotifying
	return notifies && q.first().queues() && !q.first().wants(q.acquisition.request)
}

// storeAnswer returns the last refusal or outage since the last grant, or nil.
func (q *queue) storeAnswer() error {
	if q.acquisition == nil {
		return nil
	}
	return q.acquisition.answer
}

// polls reports whether only another request can show that the obstacle is gone.
func (q *queue) polls() bool { return q.storeAnswer() != nil && q.obstacle != heldNotifying }

// bookShared books a request that others can share, early enough for its answer to reach w.
func (q *queue) bookShared(w *waiter) {
	q.book(q.acquisition.sentAt.Add(coalesceWindow))
	if limit := w.giveUpAt(); !limit.IsZero() {
		q.book(time.Now().Add(time.Until(limit)/2 - q.acquisition.took))
	}
}

// bookNow has a request sent at once, unless one is in flight.
func (q *queue) bookNow() {
	if !q.acquisition.inFlight {
		q.book(time.Now())
	}
}

// book has a request sent no later than at. A request serves all bookings that were made before it.
func (q *queue) book(at time.Time) {
	if acq := q.acquisition; acq.due.IsZero() || at.Before(acq.due) {
		acq.due = at
		notify(acq.rebooked)
	}
}

// askForFirst sends a request for the first call, and gives a lease to whichever is first by then. It
// reports whether the queue has got a lease, which ends the acquisition.
func (q *queue) askForFirst() (granted bool) {
	q.passOverLateCalls()
	c := q.first()
	values := context.WithoutCancel(c.ctx)
	if c.attempts > 0 { // Only the first request of a call belongs in its trace.
		values = untraced.Context(values)
	}
	wanted, cancel := context.WithCancel(values)
	defer cancel()
	q.acquisition.cancel = cancel
	if batch := q.batch(); len(batch) > 1 {
		q.core.unlocked(func() { q.sendBatch(untraced.Context(wanted), batch) })
		return false
	}
	ctx, stop := context.WithTimeoutCause(wanted, c.attemptTimeout(), errSilent)
	defer stop()
	got, err := q.ask(ctx, c)
	switch {
	case err == nil:
		return q.grantToFirst(got)
	case wanted.Err() != nil: // Every call has left, and those that came since get a new request.
	case shouldAskAgain(err):
		q.announce()
	case c.phase == phaseQueued: // The others may want another kind of lease, and get another answer.
		q.dismiss(c, err)
	}
	return false
}

// ask requests the lease for c, with a new owner whenever the store has retired one.
func (q *queue) ask(ctx context.Context, c *call) (got grant, err error) {
	g, acq := q.core, q.acquisition
	for {
		r, asked := q.requestFor(c), renew.Now()
		q.requests.sent++
		acq.inFlight, acq.sentAt = true, asked.Time
		if ctx.Err() == nil { // Otherwise the request serves no booking.
			acq.due = time.Time{}
		}
		if acq.silent.IsZero() {
			acq.silent = asked.Time
		}
		if c.phase.seeks() { // Otherwise it has left.
			c.attempts++
		}
		g.unlocked(func() { got.lease, err = g.admit(ctx, &r, asked.Time) })
		got.term, got.asked = renew.Term{Asked: asked, Until: got.lease.Until}, r
		err = q.handleAnswer(ctx, got, err)
		if !errors.Is(err, ErrLost) {
			return got, err
		}
		if !c.phase.seeks() {
			q.book(time.Now()) // The context of c may be in use again, so the next call makes the new request.
			return got, err
		}
	}
}

// requestFor returns the next request for c. If it can, it reuses the owner, which has the position at the store.
func (q *queue) requestFor(c *call) Request {
	acq := q.acquisition
	if !c.wants(acq.request) {
		q.abandonRequest()
		acq.request, acq.known = c.request(newOwner()), false
	}
	// The call that asked first may have given up, and must not be blamed for the lease. But a request
	// that may have been granted is repeated as it was.
	wasRefused := q.requests.answered == q.requests.sent && errors.Is(acq.answer, ErrHeld)
	if wasRefused {
		acq.request.Trace = c.trace()
	}
	return acq.request
}

// abandonRequest removes in the background what the last request may have left at the store.
func (q *queue) abandonRequest() {
	if acq := q.acquisition; acq != nil && acq.known {
		q.core.abandonLocked(acq.request, acq.answer)
	}
}

// grantToFirst gives the first call a lease, or releases it if it does not suit.
func (q *queue) grantToFirst(got grant) bool {
	q.passOverLateCalls()
	first := q.first()
	if first == nil || !first.wants(got.asked) {
		q.core.undoLocked(got.lease, time.Now())
		return false
	}
	q.dismiss(first, nil)
	q.grant(first, got)
	return true
}
