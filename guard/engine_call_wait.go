package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// This file is the life of a call that has to wait, from top to bottom: it settles a first request that did not simply
// succeed, sleeps until it gets the lease or has to give up, and then begins its work. It does all that on the caller's
// goroutine. A call that is not the first for its name comes here through [queue.join].
//
// A queued call sends no request. Its [waiter] follows a schedule and books requests, which the queue sends for all its
// calls (engine_queue_request.go). Guard.mu is held when a function other than sleep is called, and is unlocked while
// the call waits.

// settleFirst takes over from [call.ask] when the answer to the first request does not simply let the work begin. If it
// returns nil, c has the lease or was added at the front of the queue.
func (c *call) settleFirst(ctx context.Context, got grant, answer error) (err error) {
	g, q := c.guard, c.ensureQueue()
	got, answer = q.settleOpener(ctx, c, got, answer)

	barred := c.barred()
	if !g.unwatch(c) && !barred { // The sweep has cancelled the context that was meant for the work.
		c.work, c.cancel = context.WithCancelCause(c.ctx)
		if errors.Is(context.Cause(ctx), errSilent) { // Otherwise the wait limit or the caller came first.
			ctx = c.work
		}
	}
	if held, refused := errors.AsType[*HeldError](answer); refused {
		c.waitForKeeper(held)
	}
	hasTimeLeft := ctx.Err() == nil || c.isExtendedBy(answer)
	switch {
	case answer == nil && !barred:
		q.grant(c, got)
		return nil
	case answer == nil:
		g.undoLocked(got.lease, time.Now())
		err = c.closedError()
	case barred:
		err = c.closedError()
	case hasTimeLeft && shouldAskAgain(answer) && !c.givesUpAfter(answer):
		q.add(c, requestCount{}, true)
	case isContextError(ctx, answer):
		err = q.waitError(&c.demand, nil, false)
	default:
		err = q.waitError(&c.demand, answer, false)
	}
	if err != nil {
		q.leaveOutage(c, err)
		c.moveTo(phaseRefused)
	}
	q.announce()
	q.serveNext()
	return err
}

// awaitLease waits for c's turn in the queue, and lets its work begin. That may have taken long. If the
// lease was lost meanwhile, c has to start again, and if the caller's context has ended, it gives up.
func (c *call) awaitLease() (err error) {
	c.await()
	switch c.phase {
	case phaseRefused:
		return c.waiter.err
	case phasePassedOver:
		return c.awaitLimit()
	}
	valid := false
	c.guard.unlocked(func() { valid = c.term.Valid() }) // It may call [call.Lose].
	switch {
	case c.ctx.Err() != nil:
		err = ended(c.ctx, c.name, nil)
	case valid && c.barred():
		err = c.closedError()
	case valid && c.phase == phaseGranted:
		c.begin()
		return nil
	}
	c.discardLease()
	return err
}

// await returns once c is not queued. It never was if its first request was granted, or it has taken a kept lease.
func (c *call) await() {
	var alarm alarm
	w := c.waiter
	for c.phase == phaseQueued {
		holder := c.unreportedHolder()
		next, err := w.advance()
		if err != nil {
			c.queue.withdraw(c, err)
		}
		c.guard.unlocked(func() {
			c.reportWaiting(holder)
			alarm.sleep(c.ctx, w.notified, next)
		})
	}
}

// needsEachAnswer reports whether the next answer may end c's wait, or show its observers the first holder.
func (c *call) needsEachAnswer() bool {
	awaitsHolder := c.reportsWaits() && c.observed.holder == nil
	endsWithRefusal := c.wait == 0 || c.waitsLongerForStore()
	return endsWithRefusal || awaitsHolder || c.waiter.isScheduleOver()
}

// awaitLimit lets a call that was passed over wait for its own limit, and returns the error of that wait. If it returned
// at once, a caller that retries would add to the overload.
func (c *call) awaitLimit() error {
	var alarm alarm
	g, w := c.guard, c.waiter
	limit, schedule := w.waitLimit(), w.limitingSchedule()
	for {
		nextAttempt, exhausted := w.failAttempts(schedule)
		if c.barred() {
			return c.closedError()
		}
		if exhausted || reached(limit) || c.ctx.Err() != nil {
			return w.passedOverError()
		}
		closing := g.closed
		if g.stage == draining { // That has not barred c, which is inside running work.
			closing = g.refusing
		}
		g.unlocked(func() { alarm.sleep(c.ctx, closing, earliest(limit, nextAttempt)) })
	}
}

// discardLease releases in the background a lease under which c's work will not begin.
func (c *call) discardLease() {
	c.term.Drop() // Nothing of this lease may touch the next one.
	if c.phase == phaseGranted {
		c.loseLocked(LostGone, nil)
	}
	c.guard.undoLocked(c.lease, time.Now())
	c.lease = Lease{}
	c.moveTo(phaseEntering)
}

// alarm is the timer of one wait. It is made when it is first needed, and only the caller's goroutine uses it.
type alarm struct{ timer *time.Timer }

// sleep returns when the call is notified, when ctx ends, or at until unless that is zero.
func (a *alarm) sleep(ctx context.Context, notified <-chan struct{}, until time.Time) {
	if reached(until) {
		return
	}
	var rings <-chan time.Time
	if !until.IsZero() {
		a.timer = timers.Restart(a.timer, time.Until(until))
		defer a.timer.Stop()
		rings = a.timer.C
	}
	select {
	case <-notified:
	case <-rings:
	case <-ctx.Done():
	}
}
