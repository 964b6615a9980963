package guard

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file builds the errors of Close and Shutdown, which list the work and the locks that they leave behind.

// heldError returns the error of a Close that has run out of time. It takes Guard.mu itself.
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

// leftError lists the names whose background releases were given up. It returns nil if there are none.
func (g *core) leftError(operation string) error {
	left := g.undos.Left()
	if len(left) == 0 {
		return nil
	}
	return fmt.Errorf("guard: %s: %w; these names may stay taken for their TTL: %s", operation, ErrUnavailable, listNames(left))
}

// shutdownReport is what a Shutdown has cut short or left behind.
type shutdownReport struct {
	cancelled workList
	running   workList // This work has ignored the cancellation.
	pending   []string // The releases of these names are not confirmed.
	idle      bool     // All calls and releases have ended.
}

// notes returns the parts of the error's text, or nil after a clean shutdown.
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

// listNames quotes the first ten of names, which it sorts.
func listNames(names []string) string {
	const most = 10
	slices.Sort(names)
	names = slices.Compact(slices.Clone(names))
	if len(names) > most {
		return fmt.Sprintf("%q and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprintf("%q", names)
}
