package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file has the questions about a due time that the entries of a record answer.

// covers reports whether a due time was begun, is about to be, or was left out, under any schedule.
// One that was replaced is not covered, since a replica that was only late should still run it.
func (r record) covers(due time.Time) bool {
	return !due.After(r.Job.Horizon) || due.Equal(r.Job.Open.Due) || slices.ContainsFunc(r.Runs, func(run runs.Run) bool {
		return !run.Manual && run.State != runs.Replaced && run.Spans(due)
	})
}

// pending returns the first due time of c in (after, until] that is not covered, or zero.
func (r record) pending(c calendar, after, until time.Time) time.Time {
	due := c.next(latest(after, r.Job.Horizon))
	for i := 0; i < maxCounted && reached(due, until); i, due = i+1, c.next(due) {
		if !r.covers(due) {
			return due
		}
	}
	return time.Time{}
}

// fading reports whether the horizon will soon pass a due time, after which it would count as covered.
func (r record) fading(due time.Time) bool {
	return !due.IsZero() && slices.ContainsFunc(r.Runs[min(len(r.Runs), fadeAt):], func(run runs.Run) bool {
		return !run.Manual && !run.Due.Before(due)
	})
}

// fadeAt is half of the history, which leaves room for the entries of several decisions.
const fadeAt = 10

// entryOf returns the last attempt of a due time, or else the newest entry that spans it, or nil.
// Such an entry may be of another schedule.
func (r record) entryOf(due time.Time) *runs.Run {
	i := slices.IndexFunc(r.Runs, func(run runs.Run) bool { return run.Scheduled() && run.Attempt > 0 && run.Due.Equal(due) })
	if i < 0 {
		i = slices.IndexFunc(r.Runs, func(run runs.Run) bool { return run.Scheduled() && run.Spans(due) })
	}
	if i < 0 {
		return nil
	}
	return &r.Runs[i]
}

func (r record) succeeded(due time.Time) bool {
	return slices.ContainsFunc(r.Runs, func(run runs.Run) bool {
		return run.State == runs.Succeeded && run.Scheduled() && run.Due.Equal(due)
	})
}

// outcomeOf returns the entry that says how a due time of c went, or nil.
func (r record) outcomeOf(c calendar, due time.Time) *runs.Run {
	entry := r.entryOf(due)
	if entry == nil || entry.State == runs.Replaced { // It came before this schedule was deployed.
		return r.standIn(c, due)
	}
	return entry
}

// hasFailed reports whether the last attempt for a due time of c has failed or was interrupted. A run of OncePer is no
// such attempt, since an operator can neither repeat it nor pause the job during its cool-down.
func (r record) hasFailed(c calendar, due time.Time) bool {
	entry := r.outcomeOf(c, due)
	if entry == nil || !entry.Scheduled() {
		return false
	}
	return entry.State == runs.Failed || entry.State == runs.Dead
}

// standIn returns the newest entry of any schedule, or of OncePer, if it is closer to the due time
// of c than to the one before. Otherwise it returns nil.
func (r record) standIn(c calendar, due time.Time) *runs.Run {
	i := slices.IndexFunc(r.Runs, func(run runs.Run) bool { return !run.Manual && run.State != runs.Replaced })
	if i < 0 || due.Sub(cmp.Or(r.Runs[i].Due, r.Runs[i].Began)) > c.gap(due)/2 {
		return nil
	}
	return &r.Runs[i]
}
