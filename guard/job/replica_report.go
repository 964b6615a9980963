package job

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file tells observers what a replica has recorded. It does so only once that is stored, so that
// all replicas together count each outcome once.

// givenUp marks the event that an interrupted attempt was the last one. It is never stored.
const givenUp = runs.State(guard.JobAbandoned)

// withGivenUp adds to events the due times that after leaves unfinished for good: those of the
// interruptions in events, and the one that was open before.
func withGivenUp(events []runs.Run, before runs.Open, after record) []runs.Run {
	all := slices.Clip(events)
	for _, run := range after.Runs {
		concerned := run.Due.Equal(before.Due) || slices.Contains(events, run)
		if concerned && after.gaveUp(run) {
			run.State = givenUp
			all = append(all, run)
		}
	}
	return all
}

// gaveUp reports whether run is a scheduled attempt that was cut short, and that no other has
// followed or will follow.
func (r record) gaveUp(run runs.Run) bool {
	interrupted := run.State == runs.Dead || run.State == runs.Unknown && run.Missed == 0
	return interrupted && !run.Manual && !run.Due.IsZero() && !r.Job.Open.Due.Equal(run.Due) &&
		!slices.ContainsFunc(r.Runs, func(later runs.Run) bool {
			return later.Due.Equal(run.Due) && later.Attempt > run.Attempt && (!later.Manual || later.State == runs.Succeeded)
		})
}

// writtenBack returns the unreported outcomes that d restores after a lost record. If stored has the
// attempt, another replica has already reported it as interrupted.
func writtenBack(unreported []runs.Run, stored record, d decision) []runs.Run {
	return slices.DeleteFunc(slices.Clone(unreported), func(run runs.Run) bool {
		known := run.State == runs.Dead && slices.ContainsFunc(stored.Runs, func(s runs.Run) bool { return sameAttempt(s, run) })
		return known || !slices.Contains(d.record.Runs, run) || slices.Contains(d.alerts, run)
	})
}

// reportChecked tells observers the next due time and the last success.
func (r *replica) reportChecked(ctx context.Context, rec record) {
	next := rec.next(r.clock.now())
	if r.caller.isOperator() && !next.IsZero() {
		return // An operator does not check again, so its observers would soon see the job as overdue.
	}
	guard.ReportJob(ctx, r.name, guard.JobEvent{Kind: guard.JobChecked, Next: next, LastSuccess: rec.Job.LastSuccess})
}

func (r *replica) reportBlocked(ctx context.Context, err error) {
	guard.ReportJob(ctx, r.name, guard.JobEvent{Kind: guard.JobBlocked, Err: err})
}

func (r *replica) reportAll(ctx context.Context, events []runs.Run) {
	for _, event := range events {
		r.report(ctx, event, nil)
	}
}

func (r *replica) report(ctx context.Context, run runs.Run, err error) {
	kind := guard.JobKind(run.State)
	switch {
	case run.State == runs.Running:
		kind = guard.JobBegan
	case run.State == runs.Unknown && run.Missed > 0:
		kind = guard.JobMissed
	case run.State == runs.Unknown:
		kind = guard.JobDied
	}
	if err == nil && run.Error != "" {
		err = errors.New(run.Error)
	}
	guard.ReportJob(ctx, r.name, guard.JobEvent{Kind: kind, Due: r.local(run.Due), Attempt: run.Attempt, Missed: run.Missed, Err: err})
}
