package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// A record does not expire in practice, because a job that nobody runs has to show as overdue.
const keepRecord = 10 * 365 * 24 * time.Hour

// record is a job's saved value. Its Job is never nil.
type record struct {
	runs.Record

	blank   bool // Package job has not written it: the name has no value, or the record of OncePer.
	deleted bool // The name has no value, but the trace that Forget leaves for a while.
}

func parse(name, value string) (record, error) {
	stored, ok := runs.Parse(value)
	if !ok {
		return record{}, invalid("%q has a saved value that is no job record; give the job a name of its own", name)
	}
	blank := stored.Job == nil
	if blank {
		stored.Job = &runs.Job{}
		// The last run of OncePer stands for the due times up to its start.
		if i := slices.IndexFunc(stored.Runs, runs.Run.Begun); i >= 0 {
			stored.Job.Horizon = stored.Runs[i].Began.Add(min(maxEarly, stored.Runs[i].CoolDown/4))
		}
	}
	return record{Record: stored, blank: blank}, nil
}

func (r record) clone() record {
	job := *r.Job
	job.Cursors = slices.Clone(job.Cursors)
	r.Job, r.Runs = &job, slices.Clone(r.Runs)
	return r
}

// running reports whether the last attempt has no outcome.
func (r record) running() bool {
	state := r.Last().State
	return state == runs.Running || state == runs.Claimed
}

func (r record) paused() bool { return !r.Job.Pause.At.IsZero() }

// ofOncePer reports whether OncePer has run the job, and no schedule has taken over yet.
func (r record) ofOncePer() bool { return len(r.Job.Cursors) == 0 && !r.Job.Horizon.IsZero() }

func (r record) cursor(id string) *runs.Cursor {
	for i := range r.Job.Cursors {
		if r.Job.Cursors[i].ID == id {
			return &r.Job.Cursors[i]
		}
	}
	return nil
}

// current returns the cursor of the schedule that was deployed or served last, or the zero Cursor.
func (r record) current() runs.Cursor {
	if len(r.Job.Cursors) == 0 {
		return runs.Cursor{}
	}
	return r.Job.Cursors[0]
}

// next returns the first due time that is waiting, or else the coming one of the current schedule.
// It is zero if there is none, and during a pause.
func (r record) next(now time.Time) time.Time {
	if r.paused() {
		return time.Time{}
	}
	next := r.current().Next
	if open := r.Job.Open; open.Phase() == runs.NotBegun {
		next = earliest(next, open.Due)
	}
	for _, c := range r.Job.Cursors {
		next = earliest(next, r.owed(c, now))
	}
	return next
}

// maxSkew is how far clocks may differ before that is reported.
const maxSkew = 15 * time.Minute

// future returns the time up to which a wrong clock has used up due times, or zero.
func (r record) future(now time.Time) time.Time {
	until := r.Job.Horizon
	for _, c := range r.Job.Cursors {
		until = latest(until, c.After)
	}
	if until.Sub(now) <= maxSkew {
		return time.Time{}
	}
	return until
}
