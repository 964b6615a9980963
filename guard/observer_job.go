package guard

import (
	"context"
	"sync/atomic"
	"time"
)

// JobObserver is an [Observer] that also watches the jobs of package job. Job must not block.
type JobObserver interface {
	// Job gets a context derived from that of Begin while the job's lock is held, and
	// otherwise that of the job's caller.
	Job(ctx context.Context, e JobEvent)
}

// JobKind says what happened to a job.
type JobKind string

// One replica reports the start and the outcome of an attempt. Each replica reports the last three kinds.
const (
	JobBegan     JobKind = "began"     // The job's function is about to be called.
	JobSucceeded JobKind = "succeeded" // It returned nil.
	JobFailed    JobKind = "failed"    // It returned an error, panicked or reached MaxHold; Err is set.
	JobDied      JobKind = "dead"      // It was interrupted, see Classify, or its process died; Err is set.
	JobMissed    JobKind = "missed"    // Due times were left out, or may have been if Err is set; Missed is set, and Due is the last one.

	// JobAbandoned follows the JobDied of a due time that the schedule will not attempt again; Err is set.
	// The attempts of job.Repeat and job.RunNow do not count, since their caller gets the error.
	JobAbandoned JobKind = "abandoned"

	JobChecked JobKind = "checked" // The record was read or written; Next and LastSuccess are set.
	JobBlocked JobKind = "blocked" // This replica cannot tell what is due, run it or record its outcome, or a run has made the job overdue; Err is set.
	JobStopped JobKind = "stopped" // job.Run has returned on this replica, or job.Forget has succeeded.
)

// JobEvent is one thing that happened to a job.
type JobEvent struct {
	Call
	Kind    JobKind
	Due     time.Time
	Attempt int // from 1, across replicas
	Missed  int
	Err     error

	Next        time.Time // the first due time that nobody has taken; zero if there is none, or the job is paused
	LastSuccess time.Time // when the last successful run ended, on any replica; zero if none has
}

// ReportJob fills in e.Call and passes e to each observer of n that is a [JobObserver]. Bad news that has
// not reached a [Log] that way, directly or through an observer that wraps one, goes to the default
// logger, so that no job fails or stops silently.
func ReportJob(ctx context.Context, n Name, e JobEvent) {
	if n.check() != nil {
		return
	}
	e.Call = n.guard.describe(n.name, time.Now())
	var logged atomic.Bool
	ctx = context.WithValue(ctx, loggedKey{}, &logged)
	for _, o := range n.guard.policy.observers {
		if o, ok := o.(JobObserver); ok {
			callSafely("an observer", func() { o.Job(ctx, e) })
		}
	}
	if trouble := e.Err != nil || e.Kind == JobMissed; trouble && !logged.Load() {
		callSafely("the default logger", func() { new(logger).Job(ctx, e) })
	}
}

type loggedKey struct{}
