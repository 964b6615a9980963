package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/undo"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file has the stages by which a Guard stops, and words what it leaves behind.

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

// stage says which calls a Guard accepts. It only rises.
type stage int8

const (
	serving  stage = iota // It accepts all calls.
	draining              // It accepts those inside running work.
	sealed                // It accepts none.
	expiring              // It does not even renew leases.
)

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

// refuseLocked raises the stage, and ends the waits of the calls that it bars.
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
			if e = e.Next(); c.barred() {
				q.withdraw(c, c.closedError())
			}
		}
	}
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
		c.cancel(c.aborted)
		cancelled.add(c)
	}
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

// listNames quotes the first ten of names, which it sorts.
func listNames(names []string) string {
	const most = 10
	slices.Sort(names)
	if names = slices.Compact(slices.Clone(names)); len(names) > most {
		return fmt.Sprintf("%q and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprintf("%q", names)
}

func (g *core) leftError(operation string) error {
	left := g.undos.Left()
	if len(left) == 0 {
		return nil
	}
	return fmt.Errorf("guard: %s: %w; these names may stay taken for their TTL: %s", operation, ErrUnavailable, listNames(left))
}

func (g *core) heldError(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	var held []string
	for _, c := range g.working {
		if c.phase == phaseTracked {
			held = append(held, "\n\t"+c.name)
			continue
		}
		since := time.Since(c.began) - c.waited
		held = append(held, fmt.Sprintf("\n\t%s held with token %d for %v", c.name, c.token(), since.Round(time.Millisecond)))
	}
	if len(held) == 0 {
		return fmt.Errorf("guard: close: %w: the last answers of the store are on their way", context.Cause(ctx))
	}
	slices.Sort(held)
	return fmt.Errorf("guard: close: %w: %d names still held%s", context.Cause(ctx), len(held), strings.Join(held, ""))
}

// keepTracking lets Track accept new work during a shutdown, until end is called.
func (g *core) keepTracking() (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if over := g.stage != serving && g.busy == 0; over {
		return func() {}
	}
	g.stopping++
	g.busy++
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.stopping--
		g.leaveLocked()
	}
}

// workList is a set of running work.
type workList struct {
	locks    []string
	requests []fmt.Stringer // They are named as late as possible, since a router may reveal a route only at its end.
	other    bool           // There is tracked work that belongs to no request.
}

// add puts the work of c on the list. Guard.mu is held.
func (l *workList) add(c *call) {
	request := scope.Request(c.ctx)
	if request != nil {
		l.requests = append(l.requests, request)
	}
	if c.phase != phaseTracked {
		l.locks = append(l.locks, c.name)
	} else if request == nil {
		l.other = true
	}
}

func (l *workList) requestNames() (names []string) {
	for _, request := range l.requests {
		names = append(names, request.String())
	}
	return names
}

// withOther appends a name for the work that has neither a lock nor a request, if there is any.
func (l *workList) withOther(names []string) []string {
	if l.other {
		return append(names, tracked)
	}
	return names
}

// shutdownReport is what a Shutdown has cut short or left behind.
type shutdownReport struct {
	cancelled workList
	running   workList // This work has ignored the cancellation.
	pending   []string // The releases of these names are not confirmed.
	idle      bool     // All calls and releases have ended.
}

// notes returns nil after a clean shutdown.
func (r *shutdownReport) notes() (notes []string) {
	note := func(format string, names []string) {
		if len(names) > 0 {
			notes = append(notes, fmt.Sprintf(format, listNames(names)))
		}
	}
	note("cancelled the work under %s", r.cancelled.withOther(r.cancelled.locks))
	note("cancelled work for %s", r.cancelled.requestNames())
	cancellations := len(notes)
	note("work goes on under %s, which may stay taken for their TTL", r.running.locks)
	note("%s have not returned", r.running.withOther(r.running.requestNames()))
	note("%s are not released yet, and may stay taken for their TTL", r.pending)
	if unexplained := !r.idle && len(notes) == cancellations; unexplained {
		notes = append(notes, "the last releases are not confirmed, so their names may stay taken for their TTL")
	}
	return notes
}
