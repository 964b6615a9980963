package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

const lostRecord = "the store lost the job's record"

// memory is what a replica keeps of the last record that it saw. It is zero before the first.
type memory struct {
	seen  bool
	after time.Time // the position of its own schedule; zero if no record has had it
	last  runs.Run
	job   runs.Job // without cursors

	deleted bool // The last read found no record, but the trace that Forget leaves.
}

// remember keeps the facts that recall may have to write back.
func (r *replica) remember(rec record) {
	r.known.seen, r.known.last, r.known.job = true, rec.Outcome(), *rec.Job
	r.known.job.Cursors = nil
	if own := rec.cursor(r.calendar.id); own != nil {
		r.known.after = own.After
	}
}

// lost reports whether r does not descend from the record that this replica saw last.
func (p policy) lost(r record) bool {
	// Release 721cc7e drops Since, so its absence says nothing.
	renewed := !r.Job.Since.IsZero() && !r.Job.Since.Equal(p.known.job.Since)
	return p.known.seen && (r.blank || renewed || p.setBack(r))
}

// setBack reports whether the store has returned to an older record, as after a failover.
func (p policy) setBack(r record) bool {
	own := r.cursor(p.calendar.id)
	return own != nil && own.After.Before(p.known.after) || p.known.ahead(r, runs.Running)
}

// ahead reports whether the remembered attempt has ended, and r has only an earlier attempt of its due
// time, or has the same one in one of the given states. The start of an attempt may be taken back, so
// one that is still running proves nothing.
func (m memory) ahead(r record, open ...runs.State) bool {
	last, entry := m.last, r.entryOf(m.last.Due)
	if entry == nil || entry.Attempt == 0 || !last.Scheduled() || last.State == runs.Running || last.State == entry.State && sameAttempt(last, *entry) {
		return false
	}
	return entry.Attempt < last.Attempt && entry.Began.Before(last.Began) || sameAttempt(last, *entry) && slices.Contains(open, entry.State)
}

func sameAttempt(a, b runs.Run) bool {
	return a.Token == b.Token && a.Began.Equal(b.Began) && a.Due.Equal(b.Due)
}

// recall starts a record, and completes one that was lost from this replica's memory.
// stored is the record as it was read.
func (p policy) recall(d *decision, stored record) {
	job, lost := d.record.Job, p.lost(stored)
	switch {
	case d.record.blank && !lost && d.record.Format != 0: // OncePer has kept the history.
	case d.record.blank && !lost && (!p.atMostOnce || p.window > 0):
		// This replica cannot tell a new job from a lost record, and a new job has to run.
		job.Since, job.Forgotten = p.from.Add(-p.window), p.known.deleted
	case d.record.blank || p.setBack(stored):
		job.Since, job.Forgotten, d.changed = d.now, p.known.deleted, true
	}
	if d.record.blank = false; lost && !job.Forgotten {
		p.known.writeBack(d, p.calendar)
	}
}

// writeBack adds the facts that are newer than those in the record.
func (m memory) writeBack(d *decision, c calendar) {
	job := d.record.Job
	if m.job.LastSuccess.After(job.LastSuccess) {
		job.LastSuccess, d.changed = m.job.LastSuccess, true
	}
	if latest(m.job.Pause.At, m.job.Resumed).After(latest(job.Pause.At, job.Resumed)) {
		job.Pause, job.Resumed, d.changed = m.job.Pause, m.job.Resumed, true
		job.Pause.Doubtful = d.record.paused()
	}
	// Dead and unknown are what others conclude from an attempt without an outcome.
	if m.last.State != runs.Unknown && m.ahead(d.record, runs.Dead, runs.Unknown) {
		isGuess := func(run runs.Run) bool { return sameAttempt(run, m.last) }
		d.record.Runs, d.closed = slices.DeleteFunc(d.record.Runs, isGuess), slices.DeleteFunc(d.closed, isGuess)
		if job.Open.Due.Equal(m.last.Due) {
			job.Open = runs.Open{}
		}
	}
	if job.Open.Due.IsZero() && m.stillOpen(d.record, c) {
		job.Open, d.changed = m.job.Open, true
	}
	m.writeBackLast(d)
}

// stillOpen reports whether the remembered retry or interrupted run is still to be made. It is not if
// the record has as recent an attempt of it, or has gone on to the next due time.
func (m memory) stillOpen(r record, c calendar) bool {
	open := m.job.Open
	return !open.Due.IsZero() && !slices.ContainsFunc(r.Runs, func(run runs.Run) bool {
		attempted := run.Due.Equal(open.Due) && run.Attempt > 0 && (run.Attempt >= open.Attempts || !run.Began.Before(m.last.Began))
		attempted = attempted && (!run.Manual || run.State == runs.Succeeded) // A failed Repeat uses up no attempt.
		return run.Scheduled() && !run.Excused() && (attempted || reached(c.next(open.Due), run.Due))
	})
}

// writeBackLast puts the remembered outcome behind the entries that are newer. Only one for the same
// due time makes it obsolete.
func (m memory) writeBackLast(d *decision) {
	last, position := m.last, 0
	if !last.Begun() || last.Scheduled() && !last.Due.After(d.record.Job.Horizon) {
		return
	}
	for i, run := range d.record.Runs {
		later := !run.Began.Before(last.Began) && (run.Attempt > 0 || last.Attempt == 0)
		if later && run.Spans(last.Due) {
			return
		}
		if later || run.Due.After(last.Due) && !run.Excused() {
			position = i + 1
		}
	}
	if last.State == runs.Running {
		last.State, last.Ended, last.Error = runs.Unknown, d.now, lostRecord
		d.closed = append(d.closed, last)
	}
	d.record.Insert(position, last)
	d.changed = true
}
