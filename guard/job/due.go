package job

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// RunDue does what [Run] would do at this moment, for callers with a scheduler of their own. It returns
//   - (true, the last error of fn) if fn ran, joined with an error if the outcome was not recorded
//     or another due time is left to a later call,
//   - (false, nil) if nothing is due, or a living replica has a scheduled run in progress,
//   - (false, [ErrNotSucceeded]) if the newest due time has failed or was interrupted, and will get no further attempt,
//   - (false, error) otherwise. The due time is then left to a later call.
//
// A new job runs its newest due time if that is less than a minute old, or within [CatchUp]. A caller
// that is up to 10 s early by the store's clock, or on time by its own, waits for the due time.
// RunDue also waits for a manual run, for a renewal that shows another runner to be alive, for a
// retry that is pending before the next due time, and for 30 s for an unreachable store. It
// repeats an interrupted run before a newer one, so it may call fn twice. guard.Guard.Shutdown ends
// these waits, unless ctx is that of running work.
//
// A call with a new schedule that finds another replica's run in progress does not record that schedule, so its due
// times during that run get no entry in the history, and only the newest of them can still run.
//
// After a due time has failed for good, each call until the next one returns ErrNotSucceeded, unless [Status] shows the job
// as healthy. The job is healthy after a successful [RunNow] or a successful [Repeat] of that due time, and during a pause.
// [RequireSuccess] also gives that error for a due time that has not run.
func RunDue(ctx context.Context, n guard.Name, s Schedule, fn func(ctx context.Context, due time.Time) error, opts ...Option) (ran bool, err error) {
	defer func() {
		if !ran {
			err = notBegun(err)
		}
		if ran || err != nil {
			guard.ReportEnd(ctx, n, err)
		} else {
			guard.ReportEnd(ctx, n, guard.ErrHeld) // The store has answered, but nothing was done.
		}
	}()
	r, err := newScheduled(ctx, callerRunDue, n, s, fn, opts)
	if err != nil {
		return false, err
	}
	if _, err := r.readUnlocked(ctx); err != nil {
		return false, err
	}
	r.from = r.intendedTime(r.clock.at(r.calledAt), r.calledAt)
	call := &dueCall{replica: r, target: r.from}
	err = call.serveTarget(ctx)
	if err != nil {
		return call.ran, err
	}
	if !r.requireSuccess {
		return call.ran, call.earlierFailure()
	}
	rec, err := call.finalRecord(ctx)
	if err != nil {
		return call.ran, err
	}
	return call.ran, r.verdict(rec, r.calendar.previous(call.target))
}

// dueCall is the loop of RunDue.
type dueCall struct {
	*replica
	target time.Time // The call serves the due times up to this one.

	ran     bool    // It has called the job's function.
	runErr  error   // The latest attempt has returned this.
	settled *record // Nothing is left to do in this record. It is nil until the call has seen one.

	quietUntil time.Time // Until this local time it does not report an overdue job again.
}

// serveTarget checks the job until the due times up to the target are dealt with.
func (c *dueCall) serveTarget(ctx context.Context) error {
	pause := max(0, c.target.Sub(c.clock.now()))
	past := dueWait{progress: time.Now().Add(pause)}
	for {
		if err := sleep(ctx, pause, c.name.ClosedFor(ctx)); err != nil {
			return joined(c.runErr, err)
		}
		res := c.check(ctx, idleUntil{})
		if res.ran {
			c.ran, c.runErr = true, res.runErr
		}
		c.reportOverdueRunner(ctx, res)
		f := c.dueFactsOf(ctx, res)
		var next dueStep
		next, pause = c.decideDue(f, past)

		switch next {
		case dueIsSettled:
			c.settled = &res.record
			return c.unlessMadeGood(c.runErr, res.record, c.target)
		case dueIsOvertaken:
			return c.unlessMadeGood(c.runErr, res.record, c.target)
		case dueIsLeftToRunner, dueKeepsRunError:
			return c.runErr
		case dueFails, dueTimesOut:
			return joined(c.runErr, res.err)
		case dueSavesOutcome:
			saved := c.saveOutcome(ctx)
			if saved {
				return c.runErr
			}
			return joined(c.runErr, res.err)
		case dueSleeps, dueAwaitsRun, duePolls:
			past = past.after(next, pause, f)
		}
	}
}

// reportOverdueRunner reports another caller's run that has made the job overdue. Its runner does so too, but cron holds
// back the output of a process until that ends.
func (c *dueCall) reportOverdueRunner(ctx context.Context, res result) {
	if !res.isHeldByRun() || time.Now().Before(c.quietUntil) {
		return
	}
	if reached(c.overdueAt(res.record), c.clock.now()) {
		c.reportOverdue(ctx, res.record)
		c.quietUntil = time.Now().Add(idleCheck)
	}
}

// earlierFailure returns an error if the call had nothing to do because the newest due time has failed for good. A
// scheduler that repeats a failed call would take nil for the success of that run.
func (c *dueCall) earlierFailure() error {
	if c.ran || c.settled == nil {
		return nil
	}
	rec, due := *c.settled, c.calendar.previous(c.target)
	if !rec.hasFailed(c.calendar, due) {
		return nil
	}
	if summarize(c.about.Name, rec, c.clock.now()).State.Healthy() { // An operator has dealt with the failure.
		return nil
	}
	return c.verdict(rec, due)
}

func (c *dueCall) dueFactsOf(ctx context.Context, res result) dueFacts {
	return dueFacts{
		checkFacts:   c.factsOf(ctx, res),
		target:       c.target,
		ttl:          c.about.TTL,
		hasRunError:  c.runErr != nil,
		isOwnAttempt: c.outbox.completes(res.record),
		readAt:       c.clock.local,
		localNow:     time.Now(),
	}
}

// finalRecord reads the record once more. If ctx ends before that is done, as it may during a run with
// guard.RunToCompletion, the record that has settled the call stands in.
func (c *dueCall) finalRecord(ctx context.Context) (record, error) {
	rec, err := c.load(ctx)
	callerLeft := err != nil && ctx.Err() != nil
	if callerLeft && c.settled != nil {
		return *c.settled, nil
	}
	return rec, err
}
