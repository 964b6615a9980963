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

// givenUp marks the news that an interrupted attempt was the last one. It is never stored.
const givenUp = runs.State(guard.JobAbandoned)

// withGivenUp adds to news the due times that after leaves unfinished for good: those of the
// interruptions in news, and the one that was open before.
func withGivenUp(news []runs.Run, before runs.Open, after record) []runs.Run {
	all := slices.Clip(news)
	for _, run := range after.Runs {
		concerned := run.Due.Equal(before.Due) || slices.Contains(news, run)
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
		return known || !slices.Contains(d.record.Runs, run) || slices.Contains(d.closed, run)
	})
}

// commit saves rec and reports its news. After an error the store may have it all the same.
func (r *replica) commit(ctx context.Context, rec record, news []runs.Run) error {
	if err := rec.save(ctx, r.name); err != nil {
		r.unconfirmed = news
		return err
	}
	r.committed(ctx, rec, news)
	return nil
}

func (r *replica) committed(ctx context.Context, rec record, news []runs.Run) {
	r.unconfirmed = nil
	for _, run := range news {
		r.report(ctx, run, nil)
	}
	r.saw(ctx, rec)
}

// confirm reports the news of a failed save that stored turns out to have. No other replica does,
// since to them it is old. An entry is recognized by the time at which this replica made it. Bad news
// is also reported if the history no longer reaches back to it, since twice is better than never.
func (r *replica) confirm(ctx context.Context, stored record) {
	r.unconfirmed = slices.DeleteFunc(slices.Clone(r.unconfirmed), func(run runs.Run) bool {
		found := run.State != runs.Succeeded && !run.Due.After(stored.Job.Horizon) || slices.ContainsFunc(stored.Runs, func(s runs.Run) bool {
			standby := s.Error != run.Error && s.Error == abandoned(s).Error // It can take over at the very same time.
			return !standby && s.Due.Equal(run.Due) && s.Ended.Equal(run.Ended) && (s.State == run.State || run.State == givenUp && stored.gaveUp(s))
		})
		if found {
			r.report(ctx, run, nil)
		}
		return found
	})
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
