package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// The decisions of this package keep three invariants.
//
//  1. Each due time of a schedule that was in use is begun, or has an entry that says why it was
//     not: missed, replaced, paused or unknown. A cursor moves and leaves only in settle, which
//     writes those entries. policy_handover.go says what is due to the schedules of other deploys.
//  2. After a lost record a replica writes back only what it has seen; see policy_merge.go. The record
//     says up to which time it may be incomplete, and AtMostOnce begins nothing up to that time.
//  3. A job is healthy only if every schedule in use is being served. Status and a new deploy ask
//     the same function, record.owed, whether a due time of another schedule is still waiting.

const maxCounted = 10_000 // due times in one entry, a week of a job of every minute

// policy is what one replica brings to a decision.
type policy struct {
	options
	calendar calendar

	from   time.Time     // If the schedule is new to the job, due times after this one count.
	window time.Duration // So does the newest one that is less than this before from.
	joined bool          // This replica has seen its schedule as the current one.
	known  memory
	starts runs.Starts // what earlier calls of RunDue have begun; see policy_begun.go
}

// decision is what the holder of the lock has to do.
type decision struct {
	record  record
	now     time.Time
	changed bool       // The record has to be saved.
	closed  []runs.Run // the bad news that this decision has recorded
	wasOpen runs.Open  // what was open before it, so that a due time which it gives up is reported
	run     runs.Open  // the attempt to begin, if Due is set
	wake    time.Time  // when to decide again if the record stays as it is; zero for never

	manual, repeat bool // The attempt is of RunNow or Repeat, and of Repeat.
}

// decide is a pure function. It assumes that nobody else holds the lock.
func (p policy) decide(r record, now time.Time) decision {
	d := takeOver(r, now)
	p.recall(&d, r)
	job, active := d.record.Job, !d.record.paused()
	if p.atMostOnce && job.Open.Attempts > 0 {
		job.Open, d.changed = runs.Open{}, true
	}
	switch due, takenBack := d.record.takenBack(); {
	case takenBack && p.hasBegun(due):
		d.dropTakenBack(runs.Unknown, p.calendar.zone)
	case takenBack && !p.mayBegin(&d, due):
		d.dropTakenBack(runs.Missed, p.calendar.zone)
	}
	// The replica that chose the pause may have had another schedule, with a later next due time.
	if active && (!job.Open.Due.IsZero() && job.Open.At.IsZero() || job.Open.Repeat && reached(earliest(job.Open.At, p.calendar.next(job.Open.Due)), now)) {
		d.run = job.Open // An interrupted run comes before newer ones.
		p.announce(&d)
		return d
	}
	inherited := p.join(&d)
	p.serve(&d, r, inherited)
	p.inherit(&d, inherited)
	p.retireOthers(&d)
	d.wake = earliest(d.wake, p.calendar.next(d.record.cursor(p.calendar.id).After))
	if active && d.run.Due.IsZero() {
		if d.wake = earliest(d.wake, job.Open.At); reached(job.Open.At, now) {
			d.run = job.Open
		}
	}
	return d
}

// takenBack returns the due time that is open although no attempt of it has begun.
func (r record) takenBack() (due time.Time, ok bool) {
	open := r.Job.Open
	return open.Due, open.Attempts == 0 && !open.Due.IsZero()
}

// dropTakenBack records that the due time of takenBack will not begin.
func (d *decision) dropTakenBack(state runs.State, zone *time.Location) {
	due := d.record.Job.Open.Due
	d.record.Job.Open, d.changed = runs.Open{}, true
	d.leaveOut(calendar{schedule: single(due), zone: zone}, due.Add(-1), due, state)
}

// takeOver records the end of an attempt whose holder has left without an outcome.
func takeOver(r record, now time.Time) decision {
	d := decision{record: r.clone(), now: now, wasOpen: r.Job.Open}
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

// serve settles the due times of this replica's own schedule. stored is the record as it was read.
func (p policy) serve(d *decision, stored record, inherited []runs.Cursor) {
	job, own := d.record.Job, *d.record.cursor(p.calendar.id)
	p.count(d, own)
	s := step{id: own.ID, calendar: p.calendar, after: own.After, until: d.now, older: runs.Missed}
	if p.lost(stored) && !p.known.after.IsZero() {
		s.after = p.known.after
	}
	if p.superseded(d, s, inherited) {
		s.newest = runs.Missed
	}
	p.settle(d, s)
	if !d.record.cursor(own.ID).After.After(own.After) {
		return
	}
	// A schedule that takes a due time has proved to be in use, whichever was deployed last.
	d.promote(own.ID)
	job.Cursors[0].Polled = p.window > 0
	d.endRetry(job.Cursors[0].After)
}

// endRetry drops the retry of a failed run if due is a newer due time.
func (d *decision) endRetry(due time.Time) {
	if open := &d.record.Job.Open; !open.At.IsZero() && !open.Repeat && due.After(open.Due) {
		*open = runs.Open{}
	}
}

// step says what becomes of the due times of one schedule in (after, until].
type step struct {
	id           string
	calendar     calendar
	after, until time.Time
	newest       runs.State // If it is empty, the newest one is begun, or else missed.
	older        runs.State
	leave        bool // The cursor leaves the record afterwards.
}

// settle is the only function that moves or removes a cursor. Each due time that it passes is
// already covered, is begun by this decision, or gets an entry.
func (p policy) settle(d *decision, s step) {
	job, cursor := d.record.Job, d.record.cursor(s.id)
	p.leaveOutBegun(d, s)
	newest := s.calendar.newest(s.after, s.until)
	wanted := s.newest == "" && d.run.Due.IsZero() && newest.After(cursor.After)
	switch {
	case d.record.paused():
		d.leaveOutPaused(s)
	case wanted && !d.record.covers(newest) && p.mayBegin(d, newest):
		// The due time stays open until its start is recorded. It replaces the retry of an older one.
		d.run = runs.Open{Due: newest, Began: d.now}
		job.Open = d.run
		d.leaveOut(s.calendar, s.after, newest.Add(-1), s.older)
	default:
		d.leaveOutUpTo(s, newest)
	}
	after := latest(cursor.After, latest(s.after, newest))
	// A starting replica also corrects Next, since the rules of the zone may have changed.
	if next := s.calendar.next(after); after.After(cursor.After) || s.id == p.calendar.id && !p.joined && !next.Equal(cursor.Next) {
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

// leaveOutUpTo records the due times of a step up to newest, which is one of them or zero.
func (d *decision) leaveOutUpTo(s step, newest time.Time) {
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
	if d.record.Add(entry); !entry.Excused() {
		d.closed = append(d.closed, entry)
	}
}
