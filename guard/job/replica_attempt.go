package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// hold is everything that happens under the lock. work is the context that the lock has provided.
func (r *replica) hold(work context.Context, decide func(record, time.Time) (decision, error)) result {
	ctx := runs.WithoutOvertime(work)
	var overrun <-chan time.Time
	if limit := r.about.MaxHold; limit > 0 {
		overrun = timers.After(limit - min(limit/4, 2*time.Second))
	}
	rec, _, err := r.loadCompleted(ctx)
	if err != nil {
		return result{err: err}
	}
	unstored := r.outbox.drain() // Under a new lease no earlier save can still arrive.
	d, err := decide(rec, r.clock.now())
	if err != nil {
		return result{err: err}
	}
	d.alerts = append(d.alerts, writtenBack(unstored, rec, d)...)
	d.alerts = withGivenUp(d.alerts, d.wasOpen, d.record)
	if d.begins() {
		return r.attempt(work, d, overrun)
	}
	if d.changed {
		err = r.commit(ctx, d.record, d.alerts)
	}
	return result{record: d.record, err: err}
}

// attempt saves the start, calls the job's function and saves the outcome. guard.RunToCompletion applies only once
// the start is saved, so the function does not begin for a caller that has left by then.
func (r *replica) attempt(ctx context.Context, d decision, overrun <-chan time.Time) result {
	begun, err := r.start(runs.WithoutOvertime(ctx), d)
	if err != nil {
		return result{err: err}
	}
	o := r.call(ctx, begun, d.run, overrun)
	ended := r.ended(begun, d.run, o, r.clock.now())
	events := withGivenUp(ended.Runs[:1], runs.Open{}, ended)
	if unsaved := r.persist(ctx, ended, nil); unsaved != nil {
		r.outbox.keepRecord(ended, begun.Last().Token)
		r.outbox.keepEvents(events)
		r.remember(ended) // If the store has lost the record, this replica alone knows the outcome.
		r.known.unsaved = true
		unsaved = fmt.Errorf("job: the outcome of %q is not recorded: %w", r.name, unsaved)
		if !guard.Holds(ctx, r.name) {
			unsaved = runs.MarkLockLost(unsaved, r.about.Name)
		}
		if o.err != nil && !overran(ctx) { // No other replica can report this error and its stack.
			r.reportBlocked(ctx, errors.Join(unsaved, o.err))
		}
		return result{ran: true, runErr: o.err, err: unsaved}
	}
	for _, run := range events {
		r.report(ctx, run, o.err)
	}
	return result{ran: true, runErr: o.err, record: ended}
}

// start saves and reports the start of an attempt, and returns the record with it.
func (r *replica) start(ctx context.Context, d decision) (record, error) {
	run := runs.Run{
		State: runs.Running, Token: fence.For(ctx, r.about.Name), Holder: r.about.Label, Began: r.clock.now(),
		Due: d.run.Due, Attempt: d.run.Attempts + 1, Manual: r.caller.isOperator(), Offset: offsetOf(d.run.Due, r.calendar.zone),
	}
	if r.caller == callerRepeat {
		run.FirstDue = run.Due
	}
	begun := r.begun(d.record, d.run, run)
	if err := cmp.Or(r.save(ctx, begun), context.Cause(ctx)); err != nil {
		// The start may be stored although the function was not called, so take it back.
		if r.caller != callerRun { // All other callers have to return.
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, outageLimit)
			defer cancel()
		}
		if r.persist(ctx, d.record, d.alerts) != nil {
			r.outbox.keepRecord(d.record, run.Token)
		}
		return record{}, err
	}
	r.committed(ctx, begun, d.alerts)
	r.report(ctx, run, nil)
	r.noteBegun(run.Due)
	return begun, nil
}

// call runs the job's function on a goroutine of its own, which a panic or Goexit may end. Meanwhile
// it saves what the next holder has to know if no outcome follows: nothing can be saved once MaxHold
// has ended the lease, and a process that is stopping may be killed at any moment.
func (r *replica) call(ctx context.Context, noted record, open runs.Open, overrun <-chan time.Time) outcome {
	running, returned := context.WithCancel(context.WithoutCancel(ctx))
	defer returned()
	due, done := r.local(noted.Last().Due), make(chan outcome, 1)
	work, leftover := runs.WatchLeftover(guard.ReadOnly(ctx, r.name))
	go func() {
		err := errors.New("the function called runtime.Goexit")
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v%s%s", p, stackHeading, debug.Stack())
			}
			done <- r.judge(ctx, err)
			returned()
		}()
		err = r.fn(work, due)
	}()
	overdue := r.whenOverdue(noted)
	for closed, cancelled := r.name.Closed(), r.callCtx.Done(); ; {
		select {
		case o := <-done:
			return o
		case <-overdue:
			r.reportOverdue(ctx, noted)
			overdue = time.After(idleCheck)
		case <-overrun:
			noted = overrunning(noted)
			_ = r.save(ctx, noted) // The outcome follows if the lease lasts.
			continue
		case processes := <-leftover:
			noted = noted.clone()
			noted.Runs[0].Leftover = processes
			_ = r.save(running, noted) // Without the note the job is overdue two minutes later.
		case <-closed:
			closed = nil
		case <-cancelled:
			cancelled = nil
		}
		if r.stopped() && !noted.Last().Stopped {
			noted = r.stopping(noted, open, r.clock.now())
			_ = r.save(running, noted) // Without the note a kill counts against the limit.
		}
	}
}

// judge gathers the facts at the moment when the job's function has returned err.
func (r *replica) judge(ctx context.Context, err error) outcome {
	o := outcome{
		verdict: guard.Classify(ctx, err), own: err, err: err,
		stopped: r.stopped(), intact: ctx.Err() == nil, pause: min(r.about.TTL, outageLimit),
	}
	if end := o.ending(); end == endedInSuccess || end == endedInFailure {
		return o
	}
	if cause := guard.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		o.err = &cutShortError{cause, err}
	}
	return o
}

// cutShortError joins the cause that has cut a run short with the error of the job's function.
type cutShortError struct{ cause, own error }

func (e *cutShortError) Unwrap() []error { return []error{e.cause, e.own} }

// Error does not repeat the end of the cause if the function's error begins with it. That happens if the function
// has wrapped the cause with %v, or if several of its calls have met a closed Guard.
func (e *cutShortError) Error() string {
	cause, own := fmt.Sprint(e.cause), fmt.Sprint(e.own) // Unlike Error, Sprint survives a typed nil.
	for _, overlap := range []string{cause, guard.ErrClosed.Error()} {
		rest, repeats := strings.CutPrefix(own, overlap)
		if repeats && strings.HasSuffix(cause, overlap) {
			return cause + rest
		}
	}
	return cause + ": " + own
}

// stopped reports whether this replica is in an orderly stop. A deadline is none, and neither is
// the loss of a lock around the job.
func (r *replica) stopped() bool {
	select {
	case <-r.name.Closed():
		return true
	default:
	}
	cause := context.Cause(r.callCtx)
	return errors.Is(r.callCtx.Err(), context.Canceled) && (!errors.Is(cause, guard.ErrLost) || errors.Is(cause, guard.ErrClosed))
}

const stackHeading = "\n\nstack:\n"

// errorText is what the record keeps of err. Unlike Error, Sprint survives a typed nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	text, _, _ := strings.Cut(fmt.Sprint(err), stackHeading)
	return runs.ShortenError(text)
}

func overran(ctx context.Context) bool {
	lost, ok := errors.AsType[*guard.LostError](context.Cause(ctx))
	return ok && lost.Reason == guard.LostMaxHold
}

// persist tries to commit for as long as the lease lasts. Once ctx has ended it makes one more try.
func (r *replica) persist(ctx context.Context, rec record, events []runs.Run) error {
	for {
		try, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(r.about.TTL, outageLimit))
		err := r.commit(try, rec, events)
		cancel()
		if err == nil || incurable(err) || ctx.Err() != nil || !guard.Holds(ctx, r.name) {
			return err
		}
		r.reportBlocked(ctx, err)
		time.Sleep(minPoll)
	}
}

// local returns a due time in the zone of the schedule.
func (r *replica) local(due time.Time) time.Time { return due.In(cmp.Or(r.calendar.zone, time.UTC)) }
