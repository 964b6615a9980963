package guard

import (
	"context"
	"time"
)

// This file has the calls without a lock, see [Guard.Track]. A shutdown waits for their work and cancels it like any
// other. Each function takes Guard.mu itself.

// tracked stands for work without a lock in errors. It is no name, since names have no braces.
const tracked = "{tracked work}"

// trackWork begins a call that has no lock. Its work is cancelled when any lock around it is lost.
func trackWork(ctx context.Context, g *Guard) (_ context.Context, done func(), _ error) {
	c := &call{guard: g, name: tracked, ctx: ctx, began: time.Now(), plan: plainLock, outer: enclosing(ctx)}
	if !c.track() {
		c.noteTrouble(ErrClosed)
		return nil, nil, c.outer.innerError(ErrClosed)
	}
	var stops []func() bool
	for outer := c.outer; outer != nil; outer = outer.outer {
		stops = append(stops, outer.cancelAtLoss(c.cancel))
	}
	return (*work)(c), func() {
		for _, stop := range stops {
			stop()
		}
		c.untrack()
	}, nil
}

// track lists c as running work. During a shutdown it also accepts the requests of servers that are still stopping, and
// the tasks that running work has detached.
func (c *call) track() (accepted bool) {
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	expected := g.stage == draining && (g.stopping > 0 || g.isRunning(originOf(c.ctx)))
	if c.barred() && !expected {
		return false
	}
	c.work, c.cancel = context.WithCancelCause(c.ctx)
	c.moveTo(phaseTracked)
	g.addWorking(c)
	g.enterLocked()
	return true
}

// cancelAtLoss calls cancel when c's lease or another of its group is lost, or at once if it is already.
func (c *call) cancelAtLoss(cancel context.CancelCauseFunc) (stop func() bool) {
	lost := c.ensureNest().lost
	if group := c.plan.group; group != nil {
		lost = group.lost
	}
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	if c.lost != nil {
		cancel(c.lost)
	} else if lost.Err() != nil {
		cancel(context.Cause(lost))
	}
	return context.AfterFunc(lost, func() { cancel(context.Cause(lost)) })
}

// untrack ends c's work. It may be called again.
func (c *call) untrack() {
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.phase == phaseDone {
		return
	}
	c.propagateTroubles()
	if c.aborted != nil { // The work's own result is unknown here.
		c.noteTrouble(c.aborted)
	}
	c.moveTo(phaseDone)
	c.cancel(nil)
	g.removeWorking(c)
	g.leaveLocked()
}
