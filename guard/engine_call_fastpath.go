package guard

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/guard/internal/waitlimit"
)

// This file is the life of a call whose lock is free, from top to bottom: the call enters the name, asks the store,
// runs the work and releases. All of that happens on the caller's goroutine, and without a queue. It starts no timer
// either, unless the call has a wait limit, MaxHold or an overtime.
//
// Every call for a lock starts here. A second caller, a refusal, an error or silence gives the name a queue (see
// [call.ensureQueue]), and the call goes on in engine_call_wait.go and engine_call_release.go.

// acquire returns a call that has its lease. If it fails, the observers have been notified.
func acquire(ctx context.Context, n Name, wait time.Duration, p *plan) (holder *call, _ error) {
	if n.guard == nil {
		return nil, n.check()
	}
	now := renew.Now()
	c := &call{
		guard: n.guard, name: n.name, ctx: ctx, began: now.Time, wait: wait, plan: p,
		outer: enclosing(ctx),
	}
	c.observe()
	if c.observed != nil { // The observers' time must not count as the store's.
		now = renew.Now()
	}
	if err := checkCall(c.ctx, n); err != nil {
		return nil, c.endRefused(err)
	}

	c.work, c.cancel = context.WithCancelCause(c.ctx)
	defer func() {
		if holder == nil {
			c.giveUp()
		}
	}()
	if err := c.take(now); err != nil {
		return nil, c.endRefused(err)
	}
	if p.holdBeginsAtGrant() {
		c.limitHold()
	}
	c.noteGrant()
	c.reportGranted()
	if a := c.guard.policy.allowanceFor(ctx); a.length > 0 && p.mayOutlastCaller() {
		beginOvertime(a, c)
	}
	return c, nil
}

// checkCall returns an error if n is invalid, or if ctx has ended or already holds n.
func checkCall(ctx context.Context, n Name) error {
	if err := n.check(); err != nil {
		return err
	}
	_, nested := callOf(ctx, n.guard.core, n.name) // This comes first, since a lease that ends meanwhile also ends ctx.
	if ctx.Err() != nil {
		return ended(ctx, n.name, nil)
	}
	if nested {
		return fmt.Errorf("%w: %q", ErrNested, n.name)
	}
	return nil
}

// endRefused notifies the work around c and the observers that c ends before its work. It returns the error
// of the call.
func (c *call) endRefused(cause error) error {
	err := c.outer.innerError(notBegun(c.name, cause))
	c.noteNotBegun(err)
	c.reportRefused(err)
	return err
}

// take returns nil once c's work can begin. If c forfeits a lease before that, it enters again. It takes Guard.mu
// itself.
func (c *call) take(now renew.Moment) error {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	hadTurn := false
	for {
		if err := c.enter(now, hadTurn); err != nil {
			return err
		}
		if c.phase == phaseWorking { // The lock was free.
			return nil
		}
		if c.phase == phaseQueued && c.plan.group != nil { // A group must not hold later names while it waits.
			c.plan.group.ahead.dropRound()
		}
		if err := c.awaitLease(); err != nil {
			return err
		}
		if c.phase == phaseWorking {
			return nil
		}
		now, hadTurn = renew.Now(), true
	}
}

// enter asks the store if c is the only call for its name in this process. Otherwise c joins the queue, in
// front if it has had its turn already. Guard.mu is held, except during a request.
func (c *call) enter(now renew.Moment, hadTurn bool) error {
	g := c.guard
	if c.barred() {
		return ErrClosed
	}
	if c.phase == phaseNew {
		c.moveTo(phaseEntering)
		g.enterLocked()
	}
	c.waiter, c.queue = nil, g.queues[c.name]
	if first := g.alone[c.name]; first != nil {
		c.queue = first.ensureQueue()
	}
	if c.queue != nil {
		return c.queue.join(c, hadTurn)
	}
	g.addAlone(c)
	c.moveTo(phaseAsking)
	return c.ask(now)
}

// ask sends the first request, and lets the work begin if the store grants it. Guard.mu is held, except
// during the request.
func (c *call) ask(asked renew.Moment) (err error) {
	g, ctx := c.guard, c.work
	got := grant{asked: c.request(""), term: renew.Term{Asked: asked}}
	if c.wait >= 0 { // Only package context can give a deadline to the contexts that a store derives from this one.
		limit := c.began.Add(c.storeTimeout())
		if c.storeTimeout() >= tryLimit { // A shorter one may end during a healthy request.
			ctx = waitlimit.With(ctx, limit)
		}
		var stop context.CancelFunc
		ctx, stop = context.WithDeadlineCause(ctx, limit, errOver)
		defer stop()
	}
	c.attempts++
	g.watch(c, asked.Time, c.attemptTimeout())
	g.unlocked(func() { err = c.sendFirst(ctx, &got) })
	if err != nil { // The sweep goes on watching, since the request may be repeated with a new owner.
		return c.settleFirst(ctx, got, err)
	}

	now := renew.Now()
	answeredInTime := g.unwatch(c)
	tooLate := !answeredInTime || got.term.Over(now)
	needsQueue := c.queue != nil || got.lease.Places > 0
	unwanted := c.barred() || c.ctx.Err() != nil
	if tooLate || needsQueue || unwanted {
		return c.settleFirst(ctx, got, nil)
	}
	c.noteOutage(asked.Time, now.Time, nil)
	c.accept(&got.lease)
	c.hold(got.term, now)
	c.begin()
	return nil
}

// sendFirst sends the request in got, and adds the answer. A call whose group has an early lease for it takes that instead.
// Guard.mu is not held.
func (c *call) sendFirst(ctx context.Context, got *grant) (err error) {
	ready := got.term.Asked.Time
	if group := c.plan.group; group != nil {
		if early, ok := group.ahead.take(ctx, c.name); ok {
			*got, c.owner = early, early.asked.Owner
			return nil
		}
		ready = time.Now()
	}
	c.owner = newOwner()
	got.asked.Owner = c.owner
	got.lease, err = c.guard.admit(ctx, &got.asked, ready)
	got.term.Until = got.lease.Until
	return err
}

// run calls fn under c's lease and releases it, also during a panic or Goexit.
func (c *call) run(fn func(context.Context) error) (err error) {
	defer func() { err = c.finish(err) }()
	err = fn(c.workContext())
	c.exit = exitOf(err)
	return err
}

// finish releases, hands off or keeps the lease after the work has ended, with workErr if it returned. It returns the
// error of the call.
func (c *call) finish(workErr error) (err error) {
	defer c.leave() // Close must not return before the observers are notified of the end.
	if c.limit != nil {
		c.limit.Stop()
	}
	now, stood, renewed := c.term.Drop()
	alone, releaseErr := c.releaseAlone(now, stood)
	if alone {
		err = c.conclude(workErr, &c.lease, releaseErr)
	} else {
		err = c.endLease(workErr, now, stood, renewed)
	}
	if c.plan.group == nil { // The caller of a group knows the result of the work, and reports it itself.
		c.noteEnd(err)
	}
	return err
}

// releaseAlone ends c's work, releases the lease and leaves the name. It does nothing and returns false unless the only
// possible [leaseAction] is a release that c waits for. stood says whether the lease has lasted until now. It takes
// Guard.mu itself.
func (c *call) releaseAlone(now time.Time, stood bool) (alone bool, err error) {
	g, p := c.guard, &c.guard.policy
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.queue != nil {
		return false, nil
	}
	interrupted := !stood || c.aborted != nil
	mayStayTaken := c.coolDown != nil || p.keep > 0
	inBackground := p.releaseWithin == 0
	if interrupted || mayStayTaken || inBackground {
		return false, nil
	}
	c.end(now)
	err = errExited // vacate gets this error if the release does not return.
	defer func() { c.vacate(&c.lease, now, err) }()
	return true, c.release(&c.lease, now, now)
}

// release ends l at the store, within the policy's limit from began on. Guard.mu is held, except
// while it waits.
func (c *call) release(l *Lease, began, now time.Time) (err error) {
	g := c.guard
	admitted := g.releasing.Enter()
	if !admitted {
		deadline := began.Add(c.releaseLimit(l, began))
		g.unlocked(func() { admitted = g.releasing.Await(context.Background(), deadline) })
		now = time.Now()
	}
	if !admitted {
		return context.DeadlineExceeded
	}
	var trip time.Duration
	defer func() {
		abandoned := err != nil && c.answerWithin(l, began, time.Now()) <= 0
		g.releasing.Leave(trip, l.TTL, abandoned)
	}()

	g.watch(c, now, c.answerWithin(l, began, now))
	g.unlocked(func() { err = g.store.Release((*releasing)(c), l.withCoolDownLeft(began)) })
	g.unwatch(c)
	if !released(err) {
		g.unlocked(func() { now, err = c.releaseAgain(l, began, err) })
	}
	if err == nil && g.releasing.Full() { // The gate needs round trips only in a burst.
		trip = max(time.Since(now), 1)
	}
	return err
}

// vacate lets the next call ask for the name, after the release of l has ended with err. A release
// that was not confirmed goes on in the background. Guard.mu is held.
func (c *call) vacate(l *Lease, began time.Time, err error) {
	g, q := c.guard, c.queue
	switch {
	case q == nil:
		g.removeAlone(c)
	case q.holder == c:
		q.endTurn(began, released(err))
	}
	g.settleRelease(l, began, err)
}
