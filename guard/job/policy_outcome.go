package job

import (
	"cmp"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file has the pure functions that say what an attempt and its end do to the record. In each
// of them open is the due time as it was before the attempt.

const defaultInterruptions = 3

// outcome holds the facts about the end of an attempt.
type outcome struct {
	verdict guard.Verdict
	own     error         // The function has returned it, and it alone decides about Retry.
	err     error         // It is own, together with what has cut the run short.
	stopped bool          // The replica is in an orderly stop.
	intact  bool          // The run's own context has not ended, so an interruption came from a call inside it.
	pause   time.Duration // That call's trouble is given this long to pass.
}

// ending says how an attempt has ended.
type ending uint8

const (
	endedInSuccess   ending = iota
	endedInFailure          // The function has failed by itself.
	endedAtMaxHold          // It has failed with an ended context, as at the job's own MaxHold, and gets no retry.
	endedByStop             // An orderly stop has interrupted it.
	endedByContext          // A lost lock or a deadline has interrupted it.
	endedByInnerCall        // A call inside it has interrupted it, such as one to an unreachable store.
)

func (o outcome) ending() ending {
	switch {
	case o.verdict == guard.Succeeded:
		return endedInSuccess
	case o.verdict == guard.Failed && o.intact:
		return endedInFailure
	case o.verdict == guard.Failed:
		return endedAtMaxHold
	case o.stopped:
		return endedByStop
	case o.intact:
		return endedByInnerCall
	default:
		return endedByContext
	}
}

// begun returns r with the start of an attempt. It stores whether an interruption is to be
// repeated, since the next holder may have other options.
func (p policy) begun(r record, open runs.Open, run runs.Run) record {
	r = r.clone()
	r.Add(run)
	if pending := &r.Job.Open; !run.Manual {
		*pending = p.repeat(open, run)
	} else if run.Scheduled() && run.Due.Equal(pending.Due) {
		pending.Attempts, pending.Stops = run.Attempt, pending.Stops+run.Attempt-pending.Attempts
	}
	return r
}

// repeat returns what stays open if run is interrupted, which is nothing at the limit.
func (p policy) repeat(open runs.Open, run runs.Run) runs.Open {
	if p.atMostOnce || run.Attempt-open.Failures-open.Stops >= cmp.Or(p.limit, defaultInterruptions) {
		return runs.Open{}
	}
	open.Attempts, open.At, open.Repeat = run.Attempt, time.Time{}, false
	return open
}

// stopping returns r with the note that an orderly stop has begun during its last attempt.
func (p policy) stopping(r record, open runs.Open, now time.Time) record {
	r = r.clone()
	run := &r.Runs[0]
	run.Stopped = true
	// After the next due time stops count, or frequent deploys could hold up all newer runs.
	if !run.Manual && !run.Overran && !reached(p.calendar.next(run.Due), now) {
		open.Stops++
		open.Began = open.Began.Add(now.Sub(run.Began)) // Nor does its time count against a policy of Retry.
		r.Job.Open = p.repeat(open, *run)
	}
	return r
}

// overrunning returns r with the note that MaxHold is about to end its last attempt.
func overrunning(r record) record {
	r = r.clone()
	if r.Runs[0].Overran = true; !r.Last().Manual {
		r.Job.Open = runs.Open{}
	}
	return r
}

// ended returns r, which is the result of begun, with the outcome of its last attempt.
func (p policy) ended(r record, open runs.Open, o outcome, now time.Time) record {
	r = r.clone()
	end := o.ending()
	if end == endedByStop {
		r = p.stopping(r, open, now)
	}
	run, pending := &r.Runs[0], &r.Job.Open
	run.State, run.Ended, run.Error = runs.StateOf(o.verdict), now, errorText(o.err)
	if end == endedInSuccess {
		r.Job.LastSuccess = now
	}
	isOfOpenDueTime := run.Scheduled() && run.Due.Equal(pending.Due)
	switch {
	case end == endedInSuccess && isOfOpenDueTime:
		*pending = runs.Open{}
	case run.Manual, end == endedByStop, end == endedByContext: // begun and stopping have decided.
	case end == endedByInnerCall && pending.Phase() != runs.None:
		// Without a pause all attempts could be used up within milliseconds.
		pending.At, pending.Repeat = earliest(now.Add(o.pause), p.calendar.next(run.Due)), true
	case end == endedByInnerCall, end == endedInFailure: // Retry also takes over at the limit of interruptions.
		*pending = p.retried(open, *run, o.own, now)
	default:
		*pending = runs.Open{}
	}
	return r
}

// retried returns what the option Retry leaves open after run has ended with err.
func (p policy) retried(open runs.Open, run runs.Run, err error, now time.Time) runs.Open {
	if p.retry == nil {
		return runs.Open{}
	}
	open.Attempts, open.Failures, open.Repeat = run.Attempt, open.Failures+1, false
	pause := p.retry.Pause(open.Failures, now.Sub(open.Began), err)
	if pause < 0 {
		return runs.Open{}
	}
	open.At = now.Add(pause)
	return open
}
