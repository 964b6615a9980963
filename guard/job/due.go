package job

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// maxEarly is how long before a due time RunDue assumes that it was called for it.
const maxEarly = 10 * time.Second

// RunDue does what [Run] would do at this moment, for callers with a scheduler of their own. It returns
//   - (true, the last error of fn) if fn ran, joined with an error if the outcome was not recorded
//     or another due time is left to a later call,
//   - (false, nil) if nothing is due, or a living replica has a scheduled run in progress,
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
// Nothing is due after a run that has failed for good. To get an error then, pass [RequireSuccess].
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
	r, err := newScheduled(ctx, n, s, fn, opts)
	if err != nil {
		return false, err
	}
	if _, err := r.fetch(r.forLooking(ctx)); err != nil {
		return false, err
	}
	if r.from, r.window = r.intended(), time.Minute; r.catchUp > 0 {
		r.window = min(r.catchUp, keepRecord) + 1 // A run may be exactly that late.
	}
	target := r.from
	if ran, err = r.runUntil(ctx, target); err != nil || !r.requireSuccess {
		return ran, err
	}
	rec, err := r.finalRecord(ctx)
	if err != nil {
		return ran, err
	}
	return ran, r.verdict(rec, r.calendar.previous(target))
}

// finalRecord reads the record once more. If ctx ends before that is done, as it may during a run with
// guard.RunToCompletion, the record that has settled the call stands in.
func (r *replica) finalRecord(ctx context.Context) (record, error) {
	rec, err := r.load(ctx)
	if callerLeft := err != nil && ctx.Err() != nil; callerLeft && r.settled.Job != nil {
		return r.settled, nil
	}
	return rec, err
}

// intended returns the store's time of the call, or the due time that the caller is a little early for.
func (r *replica) intended() time.Time {
	now := r.clock.at(r.since)
	next := r.calendar.next(now)
	if next.IsZero() {
		return now
	}
	early, gap := next.Sub(now), earliest(r.calendar.next(next), next.Add(time.Hour)).Sub(next)
	if early <= min(maxEarly, gap/4) || reached(next, r.since) && early <= min(maxSkew, gap/2) {
		return next
	}
	return now
}

// runUntil looks until the due times up to target are dealt with.
func (r *replica) runUntil(ctx context.Context, target time.Time) (ran bool, runErr error) {
	pause := max(0, target.Sub(r.clock.now()))
	var watched lease
	for progress, poll := time.Now().Add(pause), time.Duration(0); ; {
		if err := sleep(ctx, pause, r.name.ClosedFor(ctx)); err != nil {
			return ran, joined(runErr, err)
		}
		res := r.look(ctx)
		if res.ran {
			ran, runErr = true, res.runErr
		}
		held, limit := errors.Is(res.err, guard.ErrHeld), patience
		if held {
			limit += r.about.TTL
		}
		switch {
		case res.err == nil:
			var done bool
			if pause, done = r.remaining(res.record, target); done {
				r.settled = res.record
				return ran, r.unlessMadeGood(runErr, res.record, target)
			}
			progress, r.idle = time.Now().Add(max(0, pause)), false
			continue
		case ctx.Err() != nil && runErr != nil && !res.ran:
			return ran, runErr
		case ctx.Err() != nil, incurable(res.err), errors.Is(res.err, errFuture), res.ran && !r.amend(ctx):
			return ran, joined(runErr, res.err)
		case res.ran:
			return true, runErr
		case held && res.record.running() && !res.record.Last().Manual && !r.requireSuccess && r.alive(res, &watched):
			return ran, runErr
		case held && res.record.running() && r.requireSuccess && r.over(res.record, target):
			return ran, r.unlessMadeGood(runErr, res.record, target)
		case held && res.record.running():
			progress = time.Now()
		case time.Since(progress) >= limit:
			return ran, joined(runErr, res.err)
		}
		poll = r.pollAfter(poll, res)
		pause = poll
	}
}

// lease is another replica's lease as it was first seen.
type lease struct {
	token  fence.Token
	expiry time.Time
}

// alive reports whether the lease of the run in progress was renewed since this call first saw it.
// Nothing less is a sign of life, because a killed runner's lease also lasts for a while.
func (r *replica) alive(res result, watched *lease) bool {
	held, ok := errors.AsType[*guard.HeldError](res.err)
	if !ok || held.RetryIn <= 0 || held.Token != res.record.Last().Token || r.unsaved.fits(res.record) {
		return false
	}
	if watched.expiry.IsZero() || watched.token != held.Token {
		*watched = lease{held.Token, time.Now().Add(held.RetryIn + held.Skew + 2*time.Second)} // etcd rounds to seconds.
	}
	return r.clock.local.Add(held.RetryIn).After(watched.expiry)
}

// remaining says whether RunDue is done after a complete look, or else how long it has to pause.
func (r *replica) remaining(rec record, target time.Time) (pause time.Duration, done bool) {
	own, now := rec.cursor(r.calendar.id), r.clock.now()
	if own == nil {
		return 0, false
	}
	next, retryAt := r.calendar.next(own.After), rec.Job.Open.At
	if reached(next, target) {
		return next.Sub(now), false
	}
	// An operator may pause the job meanwhile, or make the retry needless.
	return min(retryAt.Sub(now), maxPoll), rec.paused() || retryAt.IsZero() || reached(next, retryAt) || rec.Job.Open.Due.After(target) && r.requireSuccess
}

// amend takes the lock again to save an outcome that the lease did not last for. Whatever the name's
// own limit is, it waits for the release of that lease, which goes on in the background.
func (r *replica) amend(ctx context.Context) (saved bool) {
	a, wait := r.unsaved, min(2*time.Second+4*r.trip, patience)
	// Whatever fails here, the caller reports the error of the first try.
	_ = doOnRecord(ctx, waitingFor(r.name, wait), func(ctx context.Context) error {
		rec, err := r.load(ctx)
		saved = err == nil && a.fits(rec) && r.commit(ctx, a.record, r.unconfirmed) == nil
		return nil
	})
	return saved
}
