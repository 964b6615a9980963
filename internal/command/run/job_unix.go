//go:build unix

package run

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// jobRunner is one "holdfast job" process.
type jobRunner struct {
	options
	name    guard.Name
	events  *jobObserver
	signals *signalRouter
	last    attemptResult
}

// attemptResult says how the command ended.
type attemptResult struct {
	hold    *jobHold // nil before the first attempt
	code    int
	by      syscall.Signal
	err     error
	stopped bool // A signal during this attempt has asked holdfast to exit.
}

// runJob returns the exit code of "holdfast job", or ends the process by a signal.
func (o options) runJob() int {
	events := newJobObserver(o.job)
	// The command has its own log lines, and the silent Log keeps the library from adding more.
	name, done, err := o.open(guard.Observe(events, guard.Log(slog.New(slog.DiscardHandler))))
	if err != nil {
		return cli.Fail(os.Stderr, cli.Usage, "job: %v", err)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	r := jobRunner{options: o, name: name, events: events, signals: &signalRouter{stop: cancel}}
	signals := catch()
	var background sync.WaitGroup
	background.Go(func() { r.signals.route(signals) })
	background.Go(events.writeLog)
	err = r.schedule(ctx)
	signal.Stop(signals)
	done()
	close(signals)
	close(events.lines)
	background.Wait()
	code, by := r.exit(ctx, err)
	dieOf(by)
	return code
}

// schedule calls the function of package job that the flags select.
func (r *jobRunner) schedule(ctx context.Context) error {
	name := r.name
	if err := cli.RefuseNested(ctx, name); err != nil {
		return err
	}
	if r.wait >= 0 {
		name = name.Wait(r.wait)
	}
	switch {
	case r.job.repeat:
		return job.Repeat(ctx, name, r.job.due, r.attempt)
	case r.job.now:
		return job.RunNow(ctx, name, r.attempt)
	case r.job.once:
		_, err := job.RunDue(ctx, name, r.job.schedule, r.attempt, r.job.policy()...)
		return err
	}
	return job.Run(ctx, name, r.job.schedule, r.attempt, r.job.policy()...)
}

// attempt is the job's function. Package job repeats a run only if work has ended by the time an
// error is returned. A signal ends work only after the command, since the supervisor would take
// that for a lost lock and kill a command that is shutting down.
func (r *jobRunner) attempt(work context.Context, due time.Time) error {
	signals := r.signals.beginRun()
	res := r.runCommand(work, due, signals)
	res.hold, res.stopped = holdOf(work), r.signals.endRun(res.code)
	terminated := errors.Is(res.err, errLeaseEnded)
	if terminated { // The supervisor acts before the lease ends, so a renewal may still succeed.
		res.hold.lost.Store(true)
		res.hold.cancel(res.err)
	}
	if terminated || res.stopped {
		<-work.Done()
	}
	r.last = res
	return res.err
}

func (r *jobRunner) runCommand(work context.Context, due time.Time, signals <-chan os.Signal) attemptResult {
	if work.Err() != nil {
		return attemptResult{err: context.Cause(work)}
	}
	path, err := lookPath(r.command[0]) // A deploy may have moved it since the last run.
	if err != nil {
		return attemptResult{code: lookupCode(err), err: err}
	}
	outer := os.Getenv(cli.EnvHeld)
	defer func() { _ = os.Setenv(cli.EnvHeld, outer) }() // Otherwise it would grow with every run.
	l := lease{r.name.String(), fence.From(work), work.Done(), r.events.until}
	l.describe()
	_ = os.Setenv("HOLDFAST_DUE", due.Format(time.RFC3339Nano))
	_ = os.Setenv("HOLDFAST_ATTEMPT", strconv.Itoa(holdOf(work).attempt))
	cmd, err := start(path, r.command)
	if err != nil {
		return attemptResult{code: cli.CannotRun, err: err}
	}
	code, by, err := r.supervise(l, cmd, signals, func(processes string) { runs.NoteLeftover(work, processes) })
	return attemptResult{code: code, by: by, err: err}
}

// exit turns the error of schedule into an exit code, and the signal to end by.
func (r *jobRunner) exit(ctx context.Context, err error) (code int, by syscall.Signal) {
	last := r.last
	if caught, ok := errors.AsType[*cli.SignalError](context.Cause(ctx)); ok && err != nil && !last.stopped {
		return caught.Code(), caught.Signal.(syscall.Signal)
	}
	// The last run of a process that stays may be long past, and then says nothing about its end.
	decisive := last.hold != nil && (!r.job.stays() || last.stopped)
	switch {
	case err == nil && r.job.requireSuccess: // Another process may have made good this one's attempt.
		return cli.OK, 0
	case decisive && last.hold.lost.Load():
		return cli.Fail(os.Stderr, cli.Lost, "job: the lease on %q was lost or could not be renewed (the command ended with %d)", r.name, last.code), 0
	case err == nil, last.stopped:
		return last.code, last.by
	case decisive && last.code != cli.OK:
		if !errors.Is(last.err, err) { // There is more to it than the failure that was logged.
			warn("job", "%s", cli.Plain(jobError{err}.Error()))
		}
		if errors.Is(last.err, errTimeout) {
			r.explainTimeout()
		}
		return last.code, last.by
	case errors.Is(err, job.ErrNotSucceeded):
		// The run has reported its own failure, and cron would send a mail for each later check that prints a line.
		if r.job.requireSuccess || term.IsTerminal(int(os.Stderr.Fd())) {
			warn("job", "%s", cli.Plain(jobError{err}.Error()))
		}
		return cli.Failed, 0
	}
	return r.refused(r.name, jobError{err})
}
