package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file says what a replica remembers of a record, and how the record that it reads next relates to
// that. policy_merge.go restores what is missing.

const lostRecord = "the store lost the job's record"

// memory is what a replica keeps of the last record that it saw. It is zero before the first.
type memory struct {
	seen  bool
	after time.Time // the position of its own schedule; zero if no record has had it
	job   runs.Job  // without cursors

	entries []runs.Run // those of lastEntries

	unsaved     bool      // The last outcome is this replica's own, and may never have reached the store.
	forgottenAt time.Time // the Since of the last record that it saw begin after Forget
}

// lastEntries returns the last outcome of a schedule, and then the newest run if that is manual or in progress.
// Such a run says nothing about the due time before it.
func (r record) lastEntries() (entries []runs.Run) {
	isOutcome := func(run runs.Run) bool { return !run.Manual && run.State != runs.Running && !run.Excused() }
	if i := slices.IndexFunc(r.Runs, isOutcome); i >= 0 {
		entries = append(entries, r.Runs[i])
	}
	if last := r.Outcome(); last.Manual || last.State == runs.Running {
		entries = append(entries, last)
	}
	return entries
}

// newest returns the newest remembered entry, or the zero Run.
func (m memory) newest() runs.Run {
	if len(m.entries) == 0 {
		return runs.Run{}
	}
	return m.entries[len(m.entries)-1]
}

// lost reports whether due times may have begun that r does not know of, as far as this replica can tell.
func (p policy) lost(r record) bool {
	// A record that release 721cc7e has begun has no Since.
	renewed := !r.Job.Since.IsZero() && !r.Job.Since.Equal(p.known.job.Since)
	return p.known.seen && (r.blank || renewed || p.setBack(r))
}

// setBack reports whether the store has returned to a record from before a position or the end of an attempt,
// as after a failover. A lost pause or RunNow does not count, or AtMostOnce would skip a good due time.
func (p policy) setBack(r record) bool {
	return p.lostPosition(r) || slices.ContainsFunc(p.known.entries, r.stopsBefore)
}

func (p policy) lostPosition(r record) bool {
	own := r.cursor(p.calendar.id)
	return own != nil && own.After.Before(p.known.after)
}

// stopsBefore reports whether r has an attempt of run's due time, but has not come as far as the end of run.
func (r record) stopsBefore(run runs.Run) bool {
	entry := r.entryOf(run.Due)
	switch {
	case !run.Scheduled() || !isEndedAttempt(run):
		return false
	case entry == nil || entry.Attempt == 0:
		return false
	case sameAttempt(*entry, run):
		return entry.State == runs.Running
	}
	return precedes(*entry, run)
}

// forgets reports whether r shows that Forget has deleted the remembered record.
func (m memory) forgets(r record) bool {
	// A backup may be of a record that began after an earlier Forget. Since may be backdated, but Resumed is not.
	younger := !r.Job.Since.Equal(m.job.Since) && latest(r.Job.Since, r.Job.Resumed).After(m.job.Since)
	return r.deleted || r.Job.Forgotten && younger
}

// recall starts a record, and completes one from this replica's memory. stored is the record as it was read.
func (p policy) recall(d *decision, stored record) {
	isNew := stored.blank && !p.lost(stored)
	switch {
	case isNew && stored.Format != 0: // OncePer has kept the history.
	case isNew && (!p.atMostOnce || p.isPolled()):
		// This replica cannot tell a new job from a lost record, and a new job has to run.
		d.beginRecord(p.from.Add(-p.lookBack()))
	case stored.blank, p.setBack(stored) && !p.known.forgets(stored):
		d.beginRecord(d.now)
	}
	d.record.blank, d.record.deleted = false, false
	p.merge(d, stored)
}

// beginRecord notes that due times up to since may have begun under another record.
func (d *decision) beginRecord(since time.Time) {
	job := d.record.Job
	job.Since, job.Forgotten, d.changed = since, d.record.deleted, true
	if job.Forgotten { // Forget has also ended any pause, which a failover must not bring back.
		job.Resumed = d.now
	}
}
