//go:build unix

package run

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// jobObserver follows the locks that package job takes, and logs what goes wrong.
type jobObserver struct {
	leaseEnd
	flags     *jobOptions
	announced bool
	lines     chan string // A stderr that nobody reads must not keep the lock from other replicas.
}

func newJobObserver(flags *jobOptions) *jobObserver {
	return &jobObserver{flags: flags, lines: make(chan string, 256)}
}

// jobHold is one hold of the job's lock, which has at most one attempt.
type jobHold struct {
	cancel  context.CancelCauseFunc // interrupts the attempt without stopping the job
	attempt int
	lost    atomic.Bool
}

type holdKey struct{}

func holdOf(ctx context.Context) *jobHold { return ctx.Value(holdKey{}).(*jobHold) }

// Begin implements [guard.Observer].
func (*jobObserver) Begin(ctx context.Context, _ guard.Call) context.Context {
	hold := &jobHold{}
	ctx, hold.cancel = context.WithCancelCause(ctx)
	return context.WithValue(ctx, holdKey{}, hold)
}

// End implements [guard.Observer].
func (*jobObserver) End(ctx context.Context, _ guard.Outcome) { holdOf(ctx).cancel(nil) }

// Event implements [guard.Observer].
func (o *jobObserver) Event(ctx context.Context, e guard.Event) {
	o.leaseEnd.Event(ctx, e)
	if e.Kind == guard.Lost {
		holdOf(ctx).lost.Store(true)
	}
	if h := e.Holder; o.flags.now && e.Kind == guard.Waiting && h != nil && h.Rests && h.Token > 0 { // It may last for days.
		o.log(`waiting for the cool-down of %q, as after "holdfast once"; %v`, h.Name, advice.CoolDown(h.Name, int64(h.Token)))
	}
}

// Job implements [guard.JobObserver].
func (o *jobObserver) Job(ctx context.Context, e guard.JobEvent) {
	due := e.Due.Format(time.RFC3339Nano)
	switch e.Kind {
	case guard.JobBegan:
		holdOf(ctx).attempt = e.Attempt
		if o.flags.repeat {
			o.log("%q due at %s: beginning attempt %d", e.Name, due, e.Attempt)
		}
	case guard.JobChecked:
		if s := o.flags.schedule; !o.announced && o.flags.stays() {
			o.announced = true
			o.log("%q has the schedule %v, next due at %s", e.Name, s, s.Next(time.Now()).Format(time.RFC3339Nano))
		}
	case guard.JobFailed:
		o.log("%q due at %s: attempt %d failed: %v", e.Name, due, e.Attempt, e.Err)
	case guard.JobDied:
		o.log("%q due at %s: attempt %d was interrupted: %v", e.Name, due, e.Attempt, e.Err)
	case guard.JobAbandoned:
		o.log("%q due at %s: giving up after attempt %d", e.Name, due, e.Attempt)
	case guard.JobMissed:
		if e.Err != nil {
			o.log("%q may have missed %d of its runs, the last one due at %s: %v", e.Name, e.Missed, due, e.Err)
			return
		}
		o.log("%q missed %d of its runs, the last one due at %s", e.Name, e.Missed, due)
	case guard.JobBlocked:
		if runs.LostLock(e.Err, e.Name) {
			o.log("%q lost its lock: %v", e.Name, jobError{e.Err})
			return
		}
		o.log("%q is blocked: %v", e.Name, jobError{e.Err})
	}
}

func (o *jobObserver) log(format string, args ...any) {
	trySend(o.lines, cli.Plain(fmt.Sprintf(format, args...)))
}

// writeLog returns when lines is closed and written.
func (o *jobObserver) writeLog() {
	for line := range o.lines {
		warn("job", "%s", line)
	}
}
