package job

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/scope"
	"github.com/holdfast-go/holdfast/internal/untraced"
	"github.com/holdfast-go/holdfast/retry"
)

const (
	// An idle replica reads the record this often. It then notices a clock that was set, a machine
	// that was suspended, and a store that lost the record.
	idleCheck = 5 * time.Minute

	minPoll  = 250 * time.Millisecond // while the lock is held or the store is unreachable
	maxPoll  = 15 * time.Second
	patience = 30 * time.Second // for an unreachable store, as in package guard
)

// replica is one call of Run, RunDue or a verb for operators. One goroutine at a time uses it.
type replica struct {
	policy
	caller  context.Context // as it was passed to that call
	standby context.Context // for requests without the lock; under Run it also ends when the Guard closes
	name    guard.Name
	about   guard.Call
	fn      func(context.Context, time.Time) error
	checks  *runs.Window // It is nil except under Run; see noteAnswer.

	since   time.Time // policy.from by the local clock, until the store has answered
	clock   clock
	unsaved *amendment
	trip    time.Duration // of the last read under the lock
	slow    bool          // The last request for the lock was not answered in time.

	unconfirmed []runs.Run // the news of a save that has failed, and may have been stored
	settled     record     // RunDue has found in it that nothing is left to do. It is zero until then.

	// The last look found nothing to do in this version of the record before wake.
	idle    bool
	version guard.Version
	wake    time.Time
}

// newOperator returns a replica that only changes the record.
func newOperator(ctx context.Context, n guard.Name) (*replica, error) {
	about, err := n.Describe()
	switch {
	case err != nil:
		return nil, err
	case about.Places > 0:
		return nil, invalid("%q lets several holders in; use a Guard without AtMost or Shared", n)
	}
	return &replica{caller: ctx, standby: untraced.Context(ctx), name: n, about: about, since: time.Now()}, nil
}

func newReplica(ctx context.Context, n guard.Name, fn func(context.Context, time.Time) error) (*replica, error) {
	r, err := newOperator(ctx, n)
	switch {
	case err != nil:
		return nil, err
	case fn == nil:
		return nil, invalid("the function of %q is nil", n)
	}
	r.fn = fn
	return r, nil
}

func newScheduled(ctx context.Context, n guard.Name, s Schedule, fn func(context.Context, time.Time) error, opts []Option) (*replica, error) {
	r, err := newReplica(ctx, n, fn)
	if err != nil {
		return nil, err
	}
	if r.calendar, err = newCalendar(s); err != nil {
		return nil, err
	}
	return r, r.apply(opts)
}

func (r *replica) fetch(ctx context.Context) (guard.Saved, error) {
	asked := time.Now()
	saved, err := guard.LoadSaved(ctx, r.name)
	if err == nil {
		r.noteAnswer(asked)
		if r.clock = clockOf(saved); r.from.IsZero() {
			r.from = r.clock.at(r.since)
		}
	}
	return saved, err
}

func (r *replica) load(ctx context.Context) (record, error) {
	asked := time.Now()
	saved, err := r.fetch(ctx)
	if err != nil {
		return record{}, err
	}
	r.trip = time.Since(asked)
	return r.parse(ctx, saved)
}

func (r *replica) parse(ctx context.Context, saved guard.Saved) (record, error) {
	rec, err := parse(r.about.Name, saved.Value)
	if err != nil {
		return record{}, err
	}
	rec.deleted = saved.Value == "" && saved.Version != guard.Version{}
	r.recallBegun()
	r.confirm(ctx, rec)
	return rec, nil
}

// saw takes note of a record that is in the store.
func (r *replica) saw(ctx context.Context, rec record) {
	r.remember(rec)
	r.joined = r.joined || rec.current().ID == r.calendar.id
	r.reportChecked(ctx, rec)
}

func (r *replica) reportChecked(ctx context.Context, rec record) {
	next := rec.next(r.clock.now())
	if r.calendar.schedule == nil && !next.IsZero() {
		return // An operator does not look again, so its observers would soon see the job as overdue.
	}
	guard.ReportJob(ctx, r.name, guard.JobEvent{Kind: guard.JobChecked, Next: next, LastSuccess: rec.Job.LastSuccess})
}

// result is what came of one look.
type result struct {
	ran    bool
	runErr error  // of the job's function
	record record // the last one seen; zero if it was not decoded
	err    error  // why the look is incomplete; a *guard.HeldError if another has the lock

	postponed bool // The record has changed, and Run has to look again.
}

// look reads the record without the lock, and takes the lock only if there is something to do.
func (r *replica) look(ctx context.Context) result {
	wasIdle := r.idle
	r.idle = false
	if _, err := r.name.Describe(); err != nil {
		return result{err: err}
	}
	saved, err := r.fetch(r.forLooking(r.standby))
	if err != nil {
		return result{err: err}
	}
	now := r.clock.now()
	ahead := latest(r.from, r.known.after).Sub(now) > maxSkew
	if wasIdle && saved.Version == r.version && !ahead {
		if r.idle = !reached(r.wake, now); r.idle {
			return result{}
		}
		return r.lock(ctx, record{})
	}
	if wasIdle && backlog() > 0 { // Another replica has written, so other jobs are more urgent.
		return result{postponed: true}
	}
	rec, err := r.parse(ctx, saved)
	if err != nil {
		return result{err: err}
	}
	if ahead { // A forgotten record from the future must not come back.
		r.from, r.known = now, memory{}
	}
	d := r.decide(rec, now)
	if r.wake = d.wake; d.changed || !d.run.Due.IsZero() {
		r.learn(rec, now)
		r.reportChecked(ctx, rec)
		res := r.lock(ctx, rec)
		held, ok := errors.AsType[*guard.HeldError](res.err)
		switch {
		case !ok || !held.Rests || !rec.ofOncePer():
		case d.run.Due.IsZero() && d.closed == nil: // The cool-down of OncePer holds nothing up yet.
			r.reportChecked(ctx, d.record)
			r.idle, r.version, r.wake = true, guard.Version{}, earliest(d.wake, now.Add(max(held.RetryIn, minPoll)))
			return result{record: d.record}
		case held.Token == rec.Last().Token && guard.Break(r.standby, r.name, held.Token) == nil:
			return r.lock(ctx, rec) // Another token would be that of a run which the record lacks.
		}
		return res
	}
	r.saw(ctx, rec)
	if until := rec.future(now); !until.IsZero() {
		return result{record: rec, err: fmt.Errorf("%w: %q is recorded as done until %s, but it is %s; %w",
			errFuture, r.name, until.Format(time.RFC3339), now.Format(time.RFC3339), advice.FutureRecord.WithName(r.name.String()))}
	}
	r.idle, r.version, r.unsaved = true, saved.Version, nil
	return result{record: rec}
}

// forLooking returns ctx for a read without the lock. Until one has succeeded, the observers know no due time
// that could become overdue, so they get each failure as a failed call.
func (r *replica) forLooking(ctx context.Context) context.Context {
	hasRead := !r.from.IsZero()
	if hasRead {
		return ctx
	}
	return scope.WithObservedFailures(ctx)
}

var errFuture = errors.New("job: the record is from the future")

// lock does what is due under the lock. It does not queue, so a long run has no waiters. But a
// call without a wait gives the store only a second, which is too little on a slow link.
func (r *replica) lock(ctx context.Context, seen record) result {
	if seen.running() { // An attempt to acquire would be a trace, each time that a standby looks.
		if holder, held, _ := guard.Holder(r.standby, r.name); held {
			return result{record: seen, err: &guard.HeldError{State: holder}}
		}
	}
	n := r.name.With(guard.Standby()).Wait(0)
	if r.slow {
		n = waitingFor(r.name, patience).With(guard.Standby())
	}
	res, entered := result{record: seen}, false
	err := doLocked(ctx, n, func(ctx context.Context) error {
		entered = true
		res = r.hold(ctx, func(rec record, now time.Time) (decision, error) { return r.decide(rec, now), nil })
		return res.runErr
	})
	if r.slow = !entered && errors.Is(err, guard.ErrUnavailable); !entered {
		res.err = err
	}
	return res
}

// doLocked is [guard.Do] for the lock of a job, whose calls keep their turn in an overload.
func doLocked(ctx context.Context, n guard.Name, fn func(context.Context) error) error {
	return guard.Do(runs.WithJobLock(ctx, n.String()), n, fn)
}

// doOnRecord is doLocked for work that runs no function of the user's, and so ignores guard.RunToCompletion.
func doOnRecord(ctx context.Context, n guard.Name, fn func(context.Context) error) error {
	return doLocked(ctx, n, func(work context.Context) error { return fn(runs.WithoutOvertime(work)) })
}

// waitingFor returns n with a wait of d, which no schedule of the program ends early or sleeps through.
func waitingFor(n guard.Name, d time.Duration) guard.Name {
	return n.With(guard.Wait(d), guard.WaitBy(retry.Default), guard.Backoff(retry.Default))
}

// pollAfter returns the pause after an incomplete look, given the previous pause.
func (r *replica) pollAfter(previous time.Duration, res result) time.Duration {
	pause := min(max(2*previous, minPoll), maxPoll)
	if held, ok := errors.AsType[*guard.HeldError](res.err); ok {
		pause = min(pause, max(held.RetryIn+time.Millisecond, minPoll))
	} else if errors.Is(res.err, errFuture) {
		pause = time.Minute
	} else {
		pause = min(pause, time.Second) // Package guard has already paced its own attempts.
	}
	now := r.clock.now()
	if next := r.calendar.next(now); !next.IsZero() && !r.from.IsZero() {
		pause = min(pause, next.Sub(now))
		// A due time that waits for the lock would be missed at next, so the checks get closer before that.
		if last := res.record.Last().Due; errors.Is(res.err, guard.ErrHeld) && !last.IsZero() && reached(r.calendar.next(last), now) {
			pause = min(pause, max(next.Sub(now)/2, minPoll))
		}
	}
	return pause
}

// incurable reports whether waiting cannot help with err.
func incurable(err error) bool { return retry.IsPermanent(err) && !errors.Is(err, guard.ErrLost) }

// sleep returns guard.ErrClosed as soon as the channel is closed.
func sleep(ctx context.Context, d time.Duration, closed <-chan struct{}) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	case <-closed:
		return guard.ErrClosed
	}
	return nil
}
