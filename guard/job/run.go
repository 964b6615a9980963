package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// Run calls fn under the lock n at each due time of s. Call it on every replica. due is in the zone
// of the schedule, and is the same for all attempts of a run. A new job starts with the next due time.
//
// fn's context ends with ctx, when the lock is lost, and when [guard.Guard.Shutdown] runs out of
// time. With [guard.RunToCompletion], a run whose start is recorded outlasts ctx by that option's time.
// [guard.Classify] decides whether the run has succeeded, failed or was interrupted; nil always
// means success. [guard.MaxHold] ends a run as failed, without a retry. The wait limits of n do not
// apply. fn cannot [guard.Save] under n, where the record is.
//
// Run returns ctx's cause once ctx has ended and fn has returned, and guard.ErrClosed once the Guard
// is closed or shutting down and fn has returned. Before that it returns only an error that waiting
// cannot cure: a bad argument, a store without saved values, or a password that has never worked or
// has been refused for two minutes. Everything else goes to [Status] and to observers. Without a
// [guard.Log] among them it is logged to slog.Default.
func Run(ctx context.Context, n guard.Name, s Schedule, fn func(ctx context.Context, due time.Time) error, opts ...Option) (err error) {
	defer func() { guard.ReportEnd(ctx, n, err) }()
	r, err := newScheduled(ctx, callerRun, n, s, fn, opts)
	if err != nil {
		return err
	}
	if r.requireSuccess {
		return invalid("RequireSuccess is for RunDue, since Run does not return after a run; watch job.Status instead")
	}
	defer guard.ReportJob(ctx, n, guard.JobEvent{Kind: guard.JobStopped})
	r.joinWindow()
	w := &watcher{replica: r, stopStandby: r.cancelableStandby()}
	defer w.stopStandby(nil)
	r.fn = func(ctx context.Context, due time.Time) error {
		w.releasePermit() // Any number of jobs may run at once.
		return fn(ctx, due)
	}

	err = w.watch(ctx)
	err = cmp.Or(context.Cause(ctx), err, guard.ErrClosed)
	if !w.ran {
		return notBegun(err)
	}
	return err
}

// watcher is the loop of Run.
type watcher struct {
	*replica
	stopStandby   context.CancelCauseFunc
	releasePermit func() // It is that of the latest check.

	// The latest check has left these behind.
	ran      bool
	idle     idleUntil
	poll     time.Duration // It is zero after a complete check.
	reportAt time.Time     // The job is then reported as blocked. It is zero if the job is not blocked.
}

// watch checks the job until the caller has left, the Guard closes or an error is incurable.
func (w *watcher) watch(ctx context.Context) error {
	for ctx.Err() == nil && !w.stopped() {
		pause, err := w.admittedStep(ctx)
		if err != nil {
			return err
		}
		if err := sleep(ctx, pause, w.name.Closed()); err != nil {
			return err
		}
	}
	return nil
}

// admittedStep calls step with a permit. It uses a new goroutine, since a check grows a stack that an idle job should
// not keep.
func (w *watcher) admittedStep(ctx context.Context) (pause time.Duration, err error) {
	w.releasePermit = w.admit(ctx)
	defer w.releasePermit()
	done := make(chan struct{})
	go func() {
		defer close(done)
		pause, err = w.step(ctx)
	}()
	select {
	case <-done:
	case <-w.name.Closed():
		w.stopStandby(guard.ErrClosed)
		<-done
	}
	return pause, err
}

// step makes one check, and returns the pause before the next.
func (w *watcher) step(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	res := w.check(ctx, w.idle)
	w.ran, w.idle = res.ran, res.idle

	w.reportAt = reportTime(w.factsOf(ctx, res), began, w.reportAt)
	if reached(w.reportAt, time.Now()) {
		w.reportBlocked(ctx, res.err)
		w.reportAt = time.Now().Add(idleCheck)
	}

	// The facts are gathered again, since an observer may have taken its time.
	next, pause := w.decideRun(runFacts{checkFacts: w.factsOf(ctx, res), poll: w.poll, backlog: w.backlog()})
	switch next {
	case runEnds:
		return 0, res.err
	case runPolls:
		w.poll = pause
	case runSleeps, runYields, runContinues, runRereads:
		w.poll = 0
	}
	return pause, nil
}

// notBegun returns the error of a call that has ended with err before the job's function. The cause with which a
// shutdown cancels work matches guard.ErrLost, by which the caller would conclude that the function has run.
func notBegun(err error) error {
	if errors.Is(err, guard.ErrClosed) && errors.Is(err, guard.ErrLost) {
		return fmt.Errorf("%w: %w", guard.ErrClosed, context.Canceled)
	}
	return err
}

// joined is errors.Join that returns a single error as it is.
func joined(a, b error) error {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return errors.Join(a, b)
}
