package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

const (
	maxCounted   = 10_000        // missed due times, a week of a job of every minute
	maxCursors   = 8             // schedules side by side
	retireAfter  = time.Minute   // A schedule whose due time nobody takes for this long has no replica left.
	retirePolled = 2 * time.Hour // The callers of RunDue may look only now and then.
)

// policy is what one replica brings to a decision.
type policy struct {
	options
	calendar calendar

	from   time.Time     // If the record lacks the schedule, due times after this one count.
	window time.Duration // So does the newest one that is less than this before from.
	joined bool          // This replica has seen its schedule in the record.
}

// decision is what the holder of the lock has to do.
type decision struct {
	record  record
	changed bool       // The record has to be saved.
	closed  []runs.Run // dead and missed runs that this decision has recorded
	run     runs.Open  // the attempt to begin, if Due is set
	wake    time.Time  // when to decide again if the record stays as it is; zero for never
}

// decide is a pure function. It assumes that nobody else holds the lock.
func (p policy) decide(r record, now time.Time) decision {
	d := takeOver(r, now)
	job := d.record.Job
	if p.atMostOnce && job.Open.Attempts > 0 {
		job.Open, d.changed = runs.Open{}, true
	}
	if due := job.Open.Due; job.Open.Attempts == 0 && !due.IsZero() && p.tooLate(due, now) { // Its start was taken back.
		d.miss(runs.Run{Missed: 1, FirstDue: due, Due: due}, now)
		job.Open = runs.Open{}
	}
	// The schedule of the replica that started last is the current one, also after a rollback.
	if i := slices.IndexFunc(job.Cursors, func(c runs.Cursor) bool { return c.ID == p.calendar.id }); i > 0 && !p.joined {
		job.Cursors[0], job.Cursors[i], d.changed = job.Cursors[i], job.Cursors[0], true
	}
	if !job.Open.Due.IsZero() && job.Open.At.IsZero() || job.Open.Repeat && reached(job.Open.At, now) {
		d.run = job.Open // An interrupted run comes before newer ones.
		return d
	}
	if d.record.cursor(p.calendar.id) == nil {
		p.join(&d, now)
	}
	own := d.record.cursor(p.calendar.id)
	if d.run.Due.IsZero() {
		p.advance(&d, own, p.calendar, now, now)
	}
	if d.run.Due.IsZero() && reached(job.Open.At, now) {
		d.run = job.Open
	}
	d.wake = earliest(p.calendar.next(own.After), job.Open.At)
	p.retireOthers(&d, now)
	return d
}

func (o *options) tooLate(due, now time.Time) bool { return o.catchUp > 0 && now.Sub(due) > o.catchUp }

// miss records an entry of missed due times, unless it is empty.
func (d *decision) miss(entry runs.Run, now time.Time) {
	if entry.Missed > 0 {
		entry.State, entry.Began, entry.Ended = runs.Missed, now, now
		d.record.Add(entry)
		d.changed, d.closed = true, append(d.closed, entry)
	}
}

// takeOver records the end of an attempt whose holder has left without an outcome.
func takeOver(r record, now time.Time) decision {
	d := decision{record: r.clone()}
	if r.running() {
		last := &d.record.Runs[0]
		*last = abandoned(*last)
		last.Ended = now
		d.changed, d.closed = true, []runs.Run{*last}
	}
	return d
}

func abandoned(run runs.Run) runs.Run {
	run.State, run.Error = runs.Dead, "the process died or lost its lock"
	switch {
	case run.Overran:
		run.State, run.Error, run.Stopped = runs.Failed, "the run reached the limit of MaxHold", false
	case run.Stopped:
		run.Error = "the process was shut down"
	}
	return run
}

// join adds the schedule. A new deploy also settles what was due before it under the previous one.
func (p policy) join(d *decision, now time.Time) {
	job, from, window := d.record.Job, p.from, p.window
	if len(job.Cursors) > 0 {
		window = min(window, time.Minute)
	}
	// A caller of RunDue is first seen at a due time of its own, which takes the place of the newest old one.
	if recent := p.calendar.newest(from.Add(-window), from); !p.joined && !recent.IsZero() {
		if from = recent.Add(-1); reached(d.record.current().Next, from) {
			old := job.Cursors[0]
			c := restore(old)
			d.miss(countMissed(d.record, c, old.After, c.newest(old.After, p.from).Add(-1)), now)
		}
	} else if !p.joined && reached(d.record.current().Next, from) {
		p.advance(d, &job.Cursors[0], restore(job.Cursors[0]), from, now)
	}
	own := runs.Cursor{ID: p.calendar.id, Text: p.calendar.text, After: from, Next: p.calendar.next(from), Polled: p.window > 0}
	job.Cursors = slices.Insert(job.Cursors[:min(len(job.Cursors), maxCursors-1)], 0, own)
	d.changed = true
}

// advance moves a cursor past the due times up to until. The newest is run, and the others are missed.
func (p policy) advance(d *decision, cursor *runs.Cursor, c calendar, until, now time.Time) {
	first := c.next(cursor.After)
	if !reached(first, until) {
		if !p.joined && !first.Equal(cursor.Next) { // The rules of the zone have changed.
			cursor.Next, d.changed = first, true
		}
		return
	}
	newest := c.newest(cursor.After, until)
	missedUntil := newest
	if !d.record.covers(newest) && !p.tooLate(newest, now) {
		d.run, missedUntil = runs.Open{Due: newest, Began: now}, newest.Add(-1)
	}
	d.miss(countMissed(d.record, c, cursor.After, missedUntil), now)
	// The due time stays open until its start is recorded. It replaces the retry of an older one.
	if open := &d.record.Job.Open; !d.run.Due.IsZero() || newest.After(open.Due) {
		*open = d.run
	}
	cursor.After, cursor.Next, d.changed = newest, c.next(newest), true
}

// countMissed returns an entry for the due times in (after, until] that the record does not cover.
func countMissed(r record, c calendar, after, until time.Time) runs.Run {
	var entry runs.Run
	due := c.next(latest(after, r.Job.Horizon))
	for i := 0; i < maxCounted && reached(due, until); i, due = i+1, c.next(due) {
		if !r.covers(due) {
			entry.FirstDue, entry.Due = earliest(entry.FirstDue, due), due
			entry.Missed++
		}
	}
	if entry.Missed > 0 && reached(due, until) {
		entry.Due, entry.AtLeast = c.newest(entry.Due, until), true
	}
	return entry
}

// retireOthers drops the schedules of past deploys. If one still has a replica, that joins again
// from where it was.
func (p policy) retireOthers(d *decision, now time.Time) {
	job := d.record.Job
	job.Cursors = slices.DeleteFunc(job.Cursors, func(c runs.Cursor) bool {
		if c.ID == p.calendar.id || c.Next.IsZero() && p.joined {
			return false
		}
		at := c.Next.Add(retireAfter)
		if c.Polled {
			at = c.Next.Add(retirePolled)
		}
		if at.After(now) {
			// Looking at the due time too lets this replica repeat the run if its process dies.
			if watch := c.Next.Add(time.Second); watch.After(now) {
				at = watch
			}
			d.wake = earliest(d.wake, at)
			return false
		}
		d.changed = true
		return true
	})
}
