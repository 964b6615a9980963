package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-go/holdfast/guard/internal/undo"
)

// This file stops a Guard, for the methods in shutdown.go. A shutdown refuses new work, waits for running work, cancels
// what is left, and stops renewing. Guard.mu is not held when a function is called, unless it says otherwise.

// stage says which calls a Guard accepts. It only rises.
type stage int8

const (
	serving  stage = iota // It accepts all calls.
	draining              // It accepts those inside running work.
	sealed                // It accepts none.
	expiring              // It does not even renew leases.
)

// close refuses all calls, and waits for running work.
func (g *core) close(ctx context.Context) error {
	g.mu.Lock()
	g.refuseLocked(sealed)
	g.mu.Unlock()
	if g.awaitIdle(ctx) {
		return g.leftError("close")
	}
	return g.heldError(ctx)
}

// shutdown takes the Guard through all stages.
func (g *core) shutdown(ctx context.Context) error {
	g.beginDrain()
	idle := g.awaitIdle(ctx)
	cancelled := g.cancelWork()
	if !idle {
		grace, stop := context.WithTimeout(context.WithoutCancel(ctx), g.health.Limit(undo.Grace))
		defer stop()
		idle = g.awaitIdle(grace)
	}
	running, pending := g.stopRenewing()
	report := shutdownReport{cancelled: cancelled, running: running, pending: pending, idle: idle}
	notes := report.notes()
	if notes == nil {
		return g.leftError("shutdown")
	}
	return errors.Join(fmt.Errorf("guard: shutdown: %w: %s", context.Cause(ctx), strings.Join(notes, "; ")), g.leftError("shutdown"))
}

// beginDrain refuses new work, and cancels that which would never end by itself.
func (g *core) beginDrain() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refuseLocked(draining)
	for _, c := range g.working {
		if c.plan.endless {
			c.cancel(ErrClosed)
		}
	}
}

// refuseLocked raises the stage, and ends the waits of the calls that the new stage does not accept. Guard.mu is held.
func (g *core) refuseLocked(s stage) {
	if g.stage == serving {
		g.idle = make(chan struct{})
		g.undos.Close()
		g.end()
		if g.busy == 0 {
			close(g.idle)
		}
	}
	if g.stage < sealed && s >= sealed {
		close(g.refusing)
	}
	g.stage = max(g.stage, s)
	for _, c := range g.alone {
		if c.phase == phaseAsking && c.barred() {
			c.cancel(ErrClosed)
		}
	}
	for _, q := range g.queues {
		if acq := q.acquisition; acq != nil && acq.opener != nil && acq.opener.barred() {
			acq.opener.cancel(ErrClosed)
		}
		for e := q.waiting.Front(); e != nil; {
			c := e.Value.(*call)
			e = e.Next()
			if c.barred() {
				q.withdraw(c, c.closedError())
			}
		}
	}
}

// awaitIdle reports whether all calls and releases have ended, at the latest when ctx does.
func (g *core) awaitIdle(ctx context.Context) bool {
	select {
	case <-g.idle:
	case <-ctx.Done():
	}
	select {
	case <-g.idle:
		return true
	default:
		return false
	}
}

// cancelWork seals the Guard, cancels the work that still runs, and returns that work.
// The leases stand until the work returns, so that it can still save how it has ended.
func (g *core) cancelWork() (cancelled workList) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.undos.Hurry()
	g.refuseLocked(sealed)
	for _, c := range g.working {
		if c.phase == phaseDone {
			continue
		}
		c.aborted = cmp.Or(c.aborted, &LostError{Name: c.name, Token: c.token(), Reason: LostShutdown})
		c.stopWork(c.aborted)
		cancelled.add(c)
	}
	g.abort()
	return cancelled
}

// stopRenewing lets all leases expire. It returns the work that still runs, and the names of the
// releases that are not confirmed.
func (g *core) stopRenewing() (running workList, pending []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stage = expiring
	for _, c := range g.working {
		if c.phase == phaseDone {
			pending = append(pending, c.name)
		} else {
			running.add(c)
		}
	}
	return running, append(pending, g.undos.Pending()...)
}

// keepTracking lets Track accept new work during a shutdown, until end is called.
func (g *core) keepTracking() (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if over := g.stage != serving && g.busy == 0; over {
		return func() {}
	}
	g.stopping++
	g.enterLocked()
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.stopping--
		g.leaveLocked()
	}
}

// isRunning reports whether the work of c, or any work around it, is running work of g. c may be nil.
// Guard.mu is held.
func (g *core) isRunning(c *call) bool {
	for ; c != nil; c = c.outer {
		if c.guard.core == g && c.phase != phaseDone {
			return true
		}
	}
	return false
}

// isSealed reports whether the Guard accepts no call at all.
func (g *core) isSealed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stage >= sealed
}

// closedFor returns the channel that is closed once calls inside the work of c are refused. c may be nil.
func (g *core) closedFor(c *call) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isRunning(c) {
		return g.refusing
	}
	return g.closed
}

// workIsOver reports whether Close or Shutdown has been called, and no work can take another lock.
func (g *core) workIsOver() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stage == draining {
		return len(g.working) == 0
	}
	return g.stage >= sealed
}
