package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file says what becomes of the due times that nobody begins because of a pause. Those inside it are
// excused. Those that were already waiting are missed, and do not run later either, since the operator
// may have done their work by hand.

// excusedFrom returns the time from which the pause excuses due times. A pause that may be over has to
// raise an alert, so it excuses none up to now.
func (d *decision) excusedFrom() time.Time {
	if d.record.Job.Pause.Doubtful {
		return d.now.Add(1)
	}
	return d.record.Job.Pause.At
}

// leaveOutPaused records the due times of a span while the job is paused.
func (d *decision) leaveOutPaused(s span) {
	inside := s.after
	if before := earliest(s.until, d.excusedFrom().Add(-1)); before.After(s.after) {
		inside = before
		d.leaveOutUpTo(s, s.calendar.newest(s.after, before))
	}
	d.leaveOut(s.calendar, inside, s.until, runs.Paused)
}

// settlePause records the due times that no replica was there for, so that none makes them up after the pause.
func (d *decision) settlePause() {
	if !d.record.paused() {
		return
	}
	if open := d.record.Job.Open; open.Phase() == runs.NotBegun {
		d.dropNotBegun(runs.Missed, d.record.zoneOf(open.Due))
	}
	for _, c := range d.record.Job.Cursors {
		if !reached(c.Next, d.now) {
			continue
		}
		waited := !d.record.owed(c, d.excusedFrom().Add(-1)).IsZero()
		s := span{id: c.ID, calendar: restore(c), after: c.After, until: d.now, newest: runs.Replaced, older: runs.Replaced}
		if waited {
			s.newest, s.older = runs.Missed, runs.Missed
		}
		if listed := s.calendar.id != ""; listed {
			policy{}.settle(d, s)
		} else {
			d.leaveUncounted(c, waited)
		}
		d.endRetry(latest(c.Next, d.record.cursor(c.ID).After))
	}
}

// uncounted marks the entries of leaveUncounted, and is part of the stored format.
const uncounted = "no replica has counted these due times yet"

// leaveUncounted covers the due times of a custom schedule up to now, of which an operator knows only the first.
// The entry has the start of the pause in Began, so that a replica can tell the missed ones from the others.
// It says paused meanwhile, since its Due is no due time and Repeat must not select that.
func (d *decision) leaveUncounted(c runs.Cursor, waited bool) {
	if waited {
		d.leaveOut(restore(c), c.After, c.Next, runs.Missed)
	}
	entry := runs.Run{
		State: runs.Paused, Error: uncounted, Missed: 1, AtLeast: true,
		FirstDue: c.Next, Due: d.now, Began: d.excusedFrom(), Ended: d.now,
	}
	samePause := func(run runs.Run) bool { return isUncounted(run, c) && run.Began.Equal(entry.Began) }
	if i := slices.IndexFunc(d.record.Runs, samePause); i >= 0 {
		d.record.Runs[i] = entry
	} else {
		d.record.Add(entry)
	}
	d.changed = true
}

func isUncounted(run runs.Run, c runs.Cursor) bool {
	return run.State == runs.Paused && run.Error == uncounted && run.FirstDue.Equal(c.Next)
}

// count replaces what leaveUncounted has recorded for this replica's schedule, beginning with the oldest pause.
func (p policy) count(d *decision, own runs.Cursor) {
	for i, run := range slices.Backward(d.record.Runs) {
		if !isUncounted(run, own) {
			continue
		}
		beforePause := run.Began.Add(-1)
		d.replaceEntry(i, func(after, until time.Time) {
			d.leaveOut(p.calendar, after, earliest(beforePause, until), runs.Missed)
			d.leaveOut(p.calendar, latest(after, beforePause), until, runs.Paused)
		})
	}
}

// replaceEntry removes entry i, and puts what add records in its place. The entry spans (after, until].
func (d *decision) replaceEntry(i int, add func(after, until time.Time)) {
	entry, newer := d.record.Runs[i], d.record.Runs[:i]
	d.record.Runs, d.changed = slices.Clone(d.record.Runs[i+1:]), true
	add(entry.First().Add(-1), entry.Due)
	for _, run := range slices.Backward(newer) {
		d.record.Add(run)
	}
}
