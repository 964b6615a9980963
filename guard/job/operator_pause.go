package job

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// Pause stops all replicas from running the job until [Resume]. It waits for a run in progress as
// [guard.Do] does, so none is running when it returns nil. [Status] then shows [Paused], with the
// time and the [guard.Label] of n. Pausing a paused job only confirms the pause, as is necessary after
// a lost record. A name without a job's record, or with only that of [guard.OncePer], is a [guard.ErrInvalid].
//
// Due times inside the pause are recorded as paused. Earlier ones that nobody has begun are recorded as
// [Missed], by a replica or at the latest by Resume. Neither kind runs later, since an operator may have done
// the work by hand. [Repeat] runs them, and like [RunNow] it also works during a pause. If the store has no
// clock, that of the caller says when the pause begins.
//
// If runs follow each other without a gap and waiters have no order, as on a Redlock that polls, Pause, Resume and
// [Forget] may never get the lock. Stop the replicas first in that case.
func Pause(ctx context.Context, n guard.Name) error {
	return edit(ctx, n, func(d *decision, label string) {
		pause := d.record.Job.Pause
		if !d.record.paused() {
			pause = runs.Pause{By: runs.Shorten(label), At: d.now}
		}
		pause.Doubtful = false
		d.setPause(pause)
	})
}

// Resume ends a [Pause], and has its conditions. The job goes on with its next due time. Within five
// minutes a replica also repeats a run that was interrupted before the pause, and goes on with a
// retry if no due time has come since. Resuming a job that is not paused is no error.
func Resume(ctx context.Context, n guard.Name) error {
	return edit(ctx, n, func(d *decision, _ string) {
		d.settlePause()
		d.setPause(runs.Pause{})
	})
}

// setPause records a call of Pause or Resume as later than the one before, also by a clock that is behind.
// Otherwise a replica that remembers the earlier call would restore it.
func (d *decision) setPause(pause runs.Pause) {
	job := d.record.Job
	stamp := latest(d.now, pauseChanged(job).Add(1))
	job.Pause = pause
	if pause.At.Before(stamp) {
		job.Resumed = stamp
	}
}

// pauseChanged returns when Pause or Resume was last called, or zero.
func pauseChanged(job *runs.Job) time.Time { return latest(job.Pause.At, job.Resumed) }

// edit changes the record of an existing job under its lock.
func edit(ctx context.Context, n guard.Name, change func(d *decision, label string)) (err error) {
	defer func() { guard.ReportEnd(ctx, n, err) }()
	r, err := newEditor(ctx, n)
	if err != nil {
		return err
	}
	return doOnJob(ctx, n, func(work context.Context) error {
		ctx := runs.WithoutOvertime(work) // No function of the user's runs here.
		rec, err := r.load(ctx)
		if err != nil {
			return err
		}
		if rec.blank {
			return rec.errNoJob(n)
		}
		d := takeOver(rec, r.clock.now())
		change(&d, r.about.Label)
		return r.commit(ctx, d.record, withGivenUp(d.alerts, d.wasOpen, d.record))
	})
}

// doOnJob is guard.Do for work that needs an existing job. The cool-down of OncePer may block the lock
// for a whole period, so a call that has to wait reads the record meanwhile, and gives up if it is OncePer's.
func doOnJob(ctx context.Context, n guard.Name, fn func(context.Context) error) error {
	waiting, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	reading, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	endRead := func() { cancel(); reader.Wait() }
	defer endRead()
	reader.Go(func() {
		select {
		case <-reading.Done():
			return
		case <-time.After(minPoll):
		}
		saved, _ := guard.LoadSaved(reading, n) // Do reports a store that does not answer.
		if rec, err := parse(n.String(), saved.Value); err == nil && rec.blank && rec.ofOncePer() {
			giveUp(rec.errNoJob(n))
		}
	})
	return doLocked(waiting, n, func(ctx context.Context) error {
		endRead()
		return fn(ctx)
	})
}

// errNoJob says why a blank record cannot be changed.
func (r record) errNoJob(n guard.Name) error {
	if r.ofOncePer() {
		return invalid("%q has only the record of %s; a schedule takes it over by its first due time", n, advice.Name("OncePer"))
	}
	return invalid("no job %q has a record in this store", n)
}
