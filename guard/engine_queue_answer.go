package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file is what a queue does with an answer of the store: it records the answer, and announces it to
// the calls that it concerns. Guard.mu is held.

// obstacle is what kept the waiting calls out at the last answer. It decides which schedule they follow.
type obstacle int8

const (
	noObstacle    obstacle = iota // Nothing is known yet.
	heldNotifying                 // The name is held, and the queue will be notified of the release.
	heldPolling                   // The name is held on a store that has to be polled.
	storeDown                     // The store is unavailable.
)

// handleAnswer records the answer to the last request, and returns what it means for the caller. ErrLost means
// that the request has to be repeated with a new owner.
func (q *queue) handleAnswer(ctx context.Context, got grant, answer error) error {
	acq := q.acquisition
	acq.inFlight = false
	err := q.interpret(ctx, got, answer)
	if err == nil {
		q.endOutage()
		*acq = acquisition{opener: acq.opener}
		q.requests.answered = q.requests.sent
		q.setObstacle(heldNotifying)
		q.recordVacancy()
		return nil
	}
	q.permits = 0
	if errors.Is(err, ErrLost) {
		acq.request, acq.known = Request{}, false
		return err
	}
	if !isContextError(ctx, err) {
		q.recordAnswer(err)
	}
	held, refused := errors.AsType[*HeldError](err)
	hasPosition := refused && held.Wake != nil
	mayHaveLease := mayBeGranted(err) || mayBeGranted(answer) // The interpreted error may lack the store's flags.
	acq.known = acq.known || hasPosition || mayHaveLease
	if !acq.known {
		acq.request = Request{} // It has left nothing at the store.
	}
	return err
}

// interpret corrects a result that would mislead the queue, such as a grant that arrives after its lease has ended.
func (q *queue) interpret(ctx context.Context, got grant, err error) error {
	asked := got.term.Asked.Time
	_, namesHolder := errors.AsType[*HeldError](err)
	switch {
	case q.acquisition.request.Floor != 0 && errors.Is(err, ErrInvalid): // It is further ahead of the clock than the store allows.
		q.core.dropFloor(q.name)
		return ErrLost
	case err != nil && errors.Is(context.Cause(ctx), errSilent):
		return q.core.outage(q.name, asked, nil)
	case err == nil && got.term.Over(renew.Now()):
		return fmt.Errorf("%w: the answer for %q took %v, longer than its TTL of %v allows", ErrUnavailable, q.name,
			time.Since(asked).Round(time.Millisecond), got.lease.TTL)
	case !namesHolder && errors.Is(err, ErrHeld):
		return &HeldError{Name: q.name}
	}
	return err
}

// recordAnswer records a refusal or a failure.
func (q *queue) recordAnswer(err error) {
	acq, now := q.acquisition, time.Now()
	q.requests.answered = q.requests.sent
	acq.answeredAt, acq.took = now, now.Sub(acq.sentAt)
	held, refused := errors.AsType[*HeldError](err)
	switch {
	case refused:
		q.endOutage()
		acq.answer, acq.silent = err, time.Time{}
		q.requests.refusals++
		q.recordRemoteHolder()
		if held.Wake == nil && acq.request.Queue {
			q.setObstacle(heldPolling)
		} else {
			q.setObstacle(heldNotifying)
		}
	case shouldAskAgain(err):
		acq.answer = moreSpecific(acq.answer, err)
		q.setObstacle(storeDown)
	default:
		q.endOutage()
		acq.answer, acq.silent = nil, time.Time{}
		q.setObstacle(noObstacle)
	}
}

// setObstacle wakes the waiting calls if their schedule or their limit may change with the obstacle.
func (q *queue) setObstacle(o obstacle) {
	if o == q.obstacle {
		return
	}
	q.obstacle, q.acquisition.pace = o, nil
	if o == storeDown {
		q.outages++
		q.acquisition.downSince = q.acquisition.sentAt
		q.recordOutage()
	}
	if o == storeDown || q.scheduled > 0 {
		for e := q.waiting.Front(); e != nil; e = e.Next() {
			notify(e.Value.(*call).waiter.notified)
		}
	}
}

// handleHolder takes a state from [HeldError.Holders], unless the store's clock shows that the last refusal is newer.
func (q *queue) handleHolder(holder State) {
	acq := q.acquisition
	last, refused := errors.AsType[*HeldError](acq.answer)
	if !refused || holder.Time.Before(last.Time) {
		return
	}
	acq.answer, acq.answeredAt = &HeldError{State: holder, Wake: last.Wake, Holders: last.Holders}, time.Now()
	q.recordRemoteHolder()
	q.announce()
}

// announce passes the last refusal or outage on to the waiting calls.
func (q *queue) announce() {
	held, refused := errors.AsType[*HeldError](q.acquisition.answer)
	if !refused {
		if q.obstacle == storeDown {
			q.announceOutage()
		}
		return
	}
	if held.Rests || held.Value != "" {
		q.dismissAll(held, func(c *call) bool { return c.settledBy(held) })
	}
	q.announceHolder(held)
	if first := q.first(); first != nil && first.noteHolder(held) {
		notify(first.waiter.notified)
	}
}

// announceHolder dismisses the calls that wait no longer for a holder, and wakes the other listeners.
func (q *queue) announceHolder(held *HeldError) {
	q.applyMaxWaiters(held)
	mayRelease := held.Kept && q.requests.answered == 1 // The holder has only now learnt that its lease is wanted.
	q.eachListener(func(c *call) {
		switch {
		case c.givesUpAfter(held) && !mayRelease:
			q.dismiss(c, c.errorFor(held))
		case c.waiter.isScheduleOver():
			q.withdrawIfExhausted(c)
		case c.noteHolder(held), c.waiter.schedules != nil, c.waitsLongerForStore():
			notify(c.waiter.notified)
		}
	})
}

// announceOutage dismisses the calls whose last attempt has failed, and wakes the other listeners.
func (q *queue) announceOutage() {
	q.eachListener(func(c *call) {
		switch {
		case c.givesUpAfter(q.acquisition.answer), c.waiter.isScheduleOver():
			q.withdrawIfExhausted(c)
		case c.waiter.schedules != nil:
			notify(c.waiter.notified)
		}
	})
}

// withdrawIfExhausted ends c's wait if its waiter finds that the last attempt has failed.
func (q *queue) withdrawIfExhausted(c *call) {
	if err := c.waiter.settleLastAttempt(); err != nil {
		q.withdraw(c, err)
	}
}

// eachListener calls f for the listeners, and removes those that needed only this answer.
func (q *queue) eachListener(f func(*call)) {
	for e := q.listeners.Front(); e != nil; {
		c := e.Value.(*call)
		e = e.Next()
		f(c)
		if c.phase == phaseQueued && !c.needsEachAnswer() {
			c.waiter.stopListening()
		}
	}
}
