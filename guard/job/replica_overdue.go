package job

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// A run that hangs keeps its lock, and so stops the job on all replicas. It is reported but not cancelled, since it may
// be a backup that is only slow. In this file, rec is a record whose last attempt is in progress.

// heldUp returns the first due time that has to wait for the attempt, or zero if there is none.
func (p policy) heldUp(rec record) time.Time {
	began := rec.Last().Began
	if p.caller.isOperator() {
		return rec.next(began)
	}
	return earliest(rec.next(began), p.calendar.next(began)) // The record may show another schedule as the current one.
}

// overdueAt returns when the attempt has held up a due time for too long, or zero if it never will.
func (p policy) overdueAt(rec record) time.Time {
	due := p.heldUp(rec)
	if due.IsZero() {
		return time.Time{}
	}
	return latest(due, rec.Last().Began).Add(overdueAfter)
}

// whenOverdue returns a channel that delivers at overdueAt.
func (r *replica) whenOverdue(rec record) <-chan time.Time {
	at := r.overdueAt(rec)
	if at.IsZero() {
		return nil
	}
	return timers.After(at.Sub(r.clock.now()))
}

func (r *replica) reportOverdue(ctx context.Context, rec record) {
	run := rec.Last()
	began, due := r.local(run.Began).Format(time.RFC3339), r.local(r.heldUp(rec)).Format(time.RFC3339)
	r.reportBlocked(ctx, fmt.Errorf("job: the run for %s is overdue, because one that began at %s on %q has not ended", due, began, run.Holder))
}
