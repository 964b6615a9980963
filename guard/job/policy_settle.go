package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file moves the cursor of a schedule, and accounts for each due time that the cursor passes.

const maxCounted = 10_000 // due times in one entry, a week of a job of every minute

// span says what becomes of the due times of one schedule in (after, until].
type span struct {
	id           string
	calendar     calendar
	after, until time.Time
	newest       runs.State // If it is empty, the newest one is begun, or else missed.
	older        runs.State
	leave        bool // The cursor leaves the record afterwards.
}

// settle is the only function that moves or removes a cursor. Each due time that it passes is
// already covered, is begun by this decision, or gets an entry.
func (p policy) settle(d *decision, s span) {
	job, cursor := d.record.Job, d.record.cursor(s.id)
	p.leaveOutBegun(d, s)
	newest := s.calendar.newest(s.after, s.until)
	wanted := s.newest == "" && !d.begins() && newest.After(cursor.After)
	switch {
	case d.record.paused():
		d.leaveOutPaused(s)
	case wanted && !d.record.covers(newest) && p.mayBegin(d, newest):
		// The due time is open as NotBegun until its start is recorded. It replaces the retry of an older one.
		d.run = runs.Open{Due: newest, Began: d.now}
		job.Open = d.run
		d.leaveOut(s.calendar, s.after, newest.Add(-1), s.older)
	default:
		d.leaveOutUpTo(s, newest)
	}

	after := latest(cursor.After, latest(s.after, newest))
	next := s.calendar.next(after)
	// A starting replica also corrects Next, since the rules of the zone may have changed.
	correctsNext := s.id == p.calendar.id && !p.joined && !next.Equal(cursor.Next)
	if after.After(cursor.After) || correctsNext {
		cursor.After, cursor.Next, d.changed = after, next, true
	}
	if s.leave {
		job.Cursors, d.changed = slices.DeleteFunc(job.Cursors, func(c runs.Cursor) bool { return c.ID == s.id }), true
	}
}

// mayBegin reports whether a pause and the options allow a first attempt of due.
func (p policy) mayBegin(d *decision, due time.Time) bool {
	tooLate := p.catchUp > 0 && d.now.Sub(due) > p.catchUp
	inDoubt := p.atMostOnce && !due.After(d.record.Job.Since)
	return !d.record.paused() && !tooLate && !inDoubt
}

// leaveOutUpTo records the due times of a span up to newest, which is one of them or zero.
func (d *decision) leaveOutUpTo(s span, newest time.Time) {
	if newest.IsZero() {
		return
	}
	state := cmp.Or(s.newest, runs.Missed)
	if state == s.older {
		d.leaveOut(s.calendar, s.after, newest, state)
		return
	}
	d.leaveOut(s.calendar, s.after, newest.Add(-1), s.older)
	d.leaveOut(s.calendar, newest.Add(-1), newest, state)
}

// leaveOut records the due times in (after, until] that the record does not cover. Those that may
// have begun under a lost record are unknown rather than missed.
func (d *decision) leaveOut(c calendar, after, until time.Time, state runs.State) {
	if since := d.record.Job.Since; state == runs.Missed && after.Before(since) {
		d.leaveOut(c, after, earliest(until, since), runs.Unknown)
		after = since
	}
	var entry runs.Run
	due := c.next(latest(after, d.record.Job.Horizon))
	for i := 0; i < maxCounted && reached(due, until); i, due = i+1, c.next(due) {
		if !d.record.covers(due) {
			entry.FirstDue, entry.Due = earliest(entry.FirstDue, due), due
			entry.Missed++
		}
	}
	if entry.Missed == 0 {
		return
	}
	if reached(due, until) {
		entry.Due, entry.AtLeast = c.newest(entry.Due, until), true
	}
	entry.State, entry.Offset = state, offsetOf(entry.Due, c.zone)
	if entry.Missed > 2 {
		entry.Schedule = c.text
	}
	d.add(entry)
}

// add records an entry for due times that were left out.
func (d *decision) add(entry runs.Run) {
	entry.Began, entry.Ended, d.changed = d.now, d.now, true
	last := d.record.Last()
	inThisPause := last.State == runs.Paused && !last.Due.Before(d.record.Job.Pause.At)
	if entry.State == runs.Paused && inThisPause && last.Error != uncounted { // A pause must not flush the history.
		entry.FirstDue, entry.Due = earliest(entry.FirstDue, last.FirstDue), latest(entry.Due, last.Due)
		entry.Missed, entry.AtLeast = entry.Missed+last.Missed, entry.AtLeast || last.AtLeast
		entry.Schedule = "" // It may now have the due times of several.
		d.record.Runs[0] = entry
		return
	}
	if entry.State == runs.Unknown {
		entry.Error = lostRecord
	}
	d.record.Add(entry)
	if !entry.Excused() {
		d.alerts = append(d.alerts, entry)
	}
}
