package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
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
	r, err := newScheduled(ctx, n, s, fn, opts)
	if err != nil {
		return err
	}
	if r.requireSuccess {
		return invalid("RequireSuccess is for RunDue, since Run does not return after a run; watch job.Status instead")
	}
	defer guard.ReportJob(ctx, n, guard.JobEvent{Kind: guard.JobStopped})
	r.checks = runs.WindowOf(n)
	w := &watcher{replica: r}
	var release func()
	var ran bool // The latest look has called fn.
	r.fn = func(ctx context.Context, due time.Time) error {
		release() // Any number of jobs may run at once.
		ran = true
		return fn(ctx, due)
	}
	standby, stop := context.WithCancelCause(r.standby)
	defer stop(nil)
	r.standby = standby
	for ctx.Err() == nil && err == nil && !r.stopped() {
		release, ran = r.admit(ctx), false
		// A look grows its stack, which an idle job should not keep.
		looked := make(chan struct{})
		var pause time.Duration
		go func() {
			defer close(looked)
			pause, err = w.step(ctx)
		}()
		select {
		case <-looked:
		case <-n.Closed():
			stop(guard.ErrClosed)
			<-looked
		}
		release()
		err = cmp.Or(err, sleep(ctx, pause, n.Closed()))
	}
	err = cmp.Or(context.Cause(ctx), err, guard.ErrClosed)
	if !ran {
		return notBegun(err)
	}
	return err
}

// notBegun returns the error of a call that has ended with err before the job's function. The cause with which a
// shutdown cancels work matches guard.ErrLost, by which the caller would conclude that the function has run.
func notBegun(err error) error {
	if errors.Is(err, guard.ErrClosed) && errors.Is(err, guard.ErrLost) {
		return fmt.Errorf("%w: %w", guard.ErrClosed, context.Canceled)
	}
	return err
}

// settle is the pause before Run reads the record again, after it has held the lock or was refused.
// Many jobs are due at the same moment, and these reads would delay those that have not begun.
const settle = time.Second

// watcher paces the looks of Run.
type watcher struct {
	*replica
	poll     time.Duration
	reportAt time.Time // when to report that the job is still blocked; zero if it is not
}

// step takes one look and returns the pause before the next.
func (w *watcher) step(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	res := w.look(ctx)
	if incurable(res.err) || ctx.Err() != nil {
		return 0, res.err
	}
	switch {
	case res.err == nil, res.runErr != nil, errors.Is(res.err, guard.ErrHeld) && res.record.running():
		w.reportAt = time.Time{}
	case w.reportAt.IsZero() && (res.ran || errors.Is(res.err, errFuture)):
		w.reportAt = began
	case w.reportAt.IsZero():
		w.reportAt = began.Add(patience)
	}
	if reached(w.reportAt, time.Now()) {
		guard.ReportJob(ctx, w.name, guard.JobEvent{Kind: guard.JobBlocked, Err: res.err})
		w.reportAt = time.Now().Add(idleCheck)
	}
	if errors.Is(res.err, guard.ErrHeld) {
		w.poll = max(w.poll, (settle+backlog())/2) // pollAfter doubles it.
	}
	if res.err != nil {
		w.poll = w.pollAfter(w.poll, res)
		return w.poll, nil //nolint:nilerr // Waiting can cure this error.
	}
	now := w.clock.now()
	if w.poll = 0; w.idle {
		return earliest(w.wake, now.Add(idleCheck)).Sub(now), nil
	}
	if res.postponed {
		return earliest(w.calendar.next(now), now.Add(settle+backlog())).Sub(now), nil
	}
	if d := w.decide(res.record, now); !d.changed && d.run.Due.IsZero() {
		return earliest(d.wake, now.Add(settle+backlog())).Sub(now), nil
	}
	return 0, nil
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
