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

// leaveOutPaused records the due times of a step while the job is paused.
func (d *decision) leaveOutPaused(s step) {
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
	if due, ok := d.record.takenBack(); ok {
		d.dropTakenBack(runs.Missed, d.record.zoneOf(due))
	}
	for _, c := range d.record.Job.Cursors {
		if !reached(c.Next, d.now) {
			continue
		}
		waited := !d.record.owed(c, d.excusedFrom().Add(-1)).IsZero()
		s := step{id: c.ID, calendar: restore(c), after: c.After, until: d.now, newest: runs.Replaced, older: runs.Replaced}
		if waited {
			s.newest, s.older = runs.Missed, runs.Missed
		}
		switch listed := s.calendar.id != ""; {
		case listed:
			policy{}.settle(d, s)
		case waited:
			d.estimateMissed(c)
		default:
			d.add(runs.Run{State: runs.Paused, Missed: 1, AtLeast: true, FirstDue: c.Next, Due: d.now})
		}
		d.endRetry(latest(c.Next, d.record.cursor(c.ID).After))
	}
}

// estimateMissed covers the due times of a custom schedule up to now, of which an operator knows only the
// first. The entry has the start of the pause in Began, so that a replica can count them and report the missed ones.
func (d *decision) estimateMissed(c runs.Cursor) {
	entry := runs.Run{State: runs.Missed, Missed: 1, AtLeast: true, FirstDue: c.Next, Due: d.now, Began: d.excusedFrom(), Ended: d.now}
	samePause := func(run runs.Run) bool { return estimates(run, c) && run.Began.Equal(entry.Began) }
	if i := slices.IndexFunc(d.record.Runs, samePause); i >= 0 {
		d.record.Runs[i] = entry
	} else {
		d.record.Add(entry)
	}
	d.changed = true
}

// isEstimate reports whether estimateMissed has made the entry. Its Due is then no due time.
func isEstimate(run runs.Run) bool { return run.State == runs.Missed && run.AtLeast && run.Missed == 1 }

func estimates(run runs.Run, c runs.Cursor) bool {
	return isEstimate(run) && run.FirstDue.Equal(c.Next)
}

// countEstimates replaces the estimates for this replica's schedule, beginning with the oldest pause.
func (p policy) countEstimates(d *decision, own runs.Cursor) {
	for i := len(d.record.Runs) - 1; i >= 0; i-- {
		if run := d.record.Runs[i]; estimates(run, own) {
			d.recount(i, p.calendar, run.Began.Add(-1), runs.Missed, runs.Paused)
		}
	}
}

// recount replaces entry i by entries for the due times of c that it spans. Those up to split get the
// first state, and the others the second.
func (d *decision) recount(i int, c calendar, split time.Time, first, second runs.State) {
	entry, newer := d.record.Runs[i], slices.Clone(d.record.Runs[:i])
	d.record.Runs, d.changed = d.record.Runs[i+1:], true
	after := entry.First().Add(-1)
	d.leaveOut(c, after, earliest(split, entry.Due), first)
	d.leaveOut(c, latest(after, split), entry.Due, second)
	for _, run := range slices.Backward(newer) {
		d.record.Add(run)
	}
}
