package job

import (
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// The files policy*.go have the rules of this package. They read no clock and send no request, and they keep three invariants.
//
//  1. Each due time of a schedule that was in use is begun, or has an entry that says why it was
//     not: missed, replaced, paused or unknown. A cursor moves and leaves only in settle, which
//     writes those entries. policy_handover.go says what is due to the schedules of other deploys.
//  2. After a lost record a replica writes back only what it has seen; see policy_merge.go. The record
//     says up to which time it may be incomplete, and AtMostOnce begins nothing up to that time.
//  3. A job is healthy only if every schedule in use is being served. Status and a new deploy ask
//     the same function, record.owed, whether a due time of another schedule is still waiting.

// caller is the function of this package that a replica serves.
type caller uint8

const (
	callerEdit   caller = iota // Pause and Resume change the record, and run nothing.
	callerRunNow               // RunNow makes one attempt that is of no due time.
	callerRepeat               // Repeat makes one attempt of a due time that has passed.
	callerRunDue               // RunDue serves a schedule up to the time of the call.
	callerRun                  // Run serves a schedule until it is stopped.
)

// isOperator reports whether the caller has no schedule. An attempt of such a caller is recorded as manual.
func (c caller) isOperator() bool { return c != callerRun && c != callerRunDue }

// policy is what one replica brings to a decision.
type policy struct {
	options
	caller   caller
	calendar calendar // For an operator it has no schedule.

	from   time.Time // If the schedule is new to the job, due times after this one count; see also lookBack.
	joined bool      // This replica has seen its schedule as the current one.
	known  memory
	starts runs.Starts // Earlier calls of RunDue have begun these; see policy_begun.go.
}

// isPolled reports whether the schedule is served only when an outside scheduler calls RunDue.
func (p policy) isPolled() bool { return p.caller == callerRunDue }

// lookBack returns how long before from the newest due time of a new schedule may be, and still count. Run begins with
// the next due time, but RunDue is called at or after the one that it is meant to run.
func (p policy) lookBack() time.Duration {
	switch {
	case p.caller != callerRunDue:
		return 0
	case p.catchUp > 0:
		return min(p.catchUp, keepRecord) + 1 // A run may be exactly that late.
	default:
		return time.Minute
	}
}

// decision is what the holder of the lock has to do.
type decision struct {
	record  record
	now     time.Time
	changed bool       // The record has to be saved.
	alerts  []runs.Run // These new entries are reported once the record is saved.
	wasOpen runs.Open  // This was open before, so that a due time which the decision gives up is reported.
	run     runs.Open  // This due time gets an attempt; see begins.
	wake    time.Time  // Decide again at this time if the record stays as it is. It is zero for never.
}

// begins reports whether an attempt is to begin.
func (d *decision) begins() bool { return d.run.Phase() != runs.None }

// needsLock reports whether there is anything to do.
func (d *decision) needsLock() bool { return d.changed || d.begins() }

// decide says what a caller with a schedule has to do. It assumes that nobody else holds the lock.
//
// The first case that applies settles the open due time. An attempt that comes before newer due times ends the
// decision there. Otherwise the schedules are served, and a delayed attempt comes last.
func (p policy) decide(stored record, now time.Time) decision {
	d := takeOver(stored, now)
	p.recall(&d, stored)

	open := d.record.Job.Open
	switch phase := open.Phase(); {
	case phase == runs.None:

	// No attempt has begun, according to the record.
	case phase == runs.NotBegun && p.hasBegun(open.Due):
		d.dropNotBegun(runs.Unknown, p.calendar.zone)
	case phase == runs.NotBegun && !p.mayBegin(&d, open.Due):
		d.dropNotBegun(runs.Missed, p.calendar.zone)
	case phase == runs.NotBegun:
		return p.attemptFirst(d)

	// An attempt has begun, and has not succeeded.
	case p.atMostOnce:
		d.dropOpen()
	case d.record.paused(): // It stays open until Resume.
	case phase == runs.Attempted:
		return p.attemptFirst(d)
	case phase == runs.RepeatAt && reached(p.repeatTime(open), now):
		return p.attemptFirst(d)
	}
	p.serveSchedules(&d, stored)
	d.attemptDelayed()
	return d
}

// takeOver records the end of an attempt whose holder has left without an outcome.
func takeOver(r record, now time.Time) decision {
	d := decision{record: r.clone(), now: now, wasOpen: r.Job.Open}
	if r.running() {
		last := &d.record.Runs[0]
		*last = abandoned(*last)
		last.Ended = now
		d.changed, d.alerts = true, []runs.Run{*last}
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

// dropOpen gives up the open due time.
func (d *decision) dropOpen() { d.record.Job.Open, d.changed = runs.Open{}, true }

// dropNotBegun gives up an open due time that has no attempt in the history, and so needs an entry.
func (d *decision) dropNotBegun(state runs.State, zone *time.Location) {
	due := d.record.Job.Open.Due
	d.dropOpen()
	d.leaveOut(calendar{schedule: single(due), zone: zone}, due.Add(-1), due, state)
}

// repeatTime returns when the delay of a repeat ends, which is at the next due time at the latest. The replica that
// chose the delay may have had another schedule, with a later next due time.
func (p policy) repeatTime(open runs.Open) time.Time {
	return earliest(open.At, p.calendar.next(open.Due))
}

// attemptFirst begins the open due time, and leaves all newer ones to the next decision.
func (p policy) attemptFirst(d decision) decision {
	d.run = d.record.Job.Open
	p.announce(&d)
	return d
}

// attemptDelayed begins a retry or a repeat whose time has come. A newer due time that begins has replaced it by now.
func (d *decision) attemptDelayed() {
	open := d.record.Job.Open
	if !open.Phase().IsDelayed() || d.record.paused() {
		return
	}
	d.wake = earliest(d.wake, open.At)
	if reached(open.At, d.now) {
		d.run = open
	}
}

// serveSchedules settles the due times that have come under any schedule. stored is the record as it was read.
func (p policy) serveSchedules(d *decision, stored record) {
	inherited := p.join(d)
	p.serveOwn(d, stored, inherited)
	p.inherit(d, inherited)
	p.retireOthers(d)
	d.wake = earliest(d.wake, p.calendar.next(d.record.cursor(p.calendar.id).After))
}

// serveOwn settles the due times of this replica's own schedule.
func (p policy) serveOwn(d *decision, stored record, inherited []runs.Cursor) {
	job, own := d.record.Job, *d.record.cursor(p.calendar.id)
	p.count(d, own)
	s := span{id: own.ID, calendar: p.calendar, after: own.After, until: d.now, older: runs.Missed}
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
	job.Cursors[0].Polled = p.isPolled()
	d.endRetry(job.Cursors[0].After)
}

// endRetry drops the retry of a failed run if due is a newer due time.
func (d *decision) endRetry(due time.Time) {
	open := d.record.Job.Open
	if open.Phase() == runs.RetryAt && due.After(open.Due) {
		d.record.Job.Open = runs.Open{}
	}
}
