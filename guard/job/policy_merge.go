package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// merge restores each fact of which this replica knows a later state than the record. It is part of every
// decision, since a store may lose one fact and keep the others. A second merge changes nothing.
// stored is the record as it was read.
func (p policy) merge(d *decision, stored record) {
	m, lost := p.known, p.lost(stored)
	if !m.seen || m.forgets(stored) {
		return
	}
	p.mergePosition(d)
	m.mergePause(d, p.calendar)
	if m.unsaved && !lost { // Another replica has closed the attempt and reported that, so it stands.
		return
	}
	m.mergeSuccess(d)
	m.mergeAttempts(d, stored, p.calendar, lost)
}

// mergePosition moves the cursor past the due times that are known to be dealt with. A record that has no
// cursor for this schedule gets one from join.
func (p policy) mergePosition(d *decision) {
	if !p.lostPosition(d.record) {
		return
	}
	after := p.known.after
	p.settle(d, span{id: p.calendar.id, calendar: p.calendar, after: after, until: after})
	d.endRetry(after)
	if p.joined {
		d.promote(p.calendar.id)
	}
}

// mergePause restores the later one of a pause and its end.
func (m memory) mergePause(d *decision, c calendar) {
	job := d.record.Job
	// A Resume on an outdated record has the time of its own clock, which may be behind that of the pause.
	resumedSince := job.Since.Equal(m.job.Since) && job.Resumed.After(m.job.Resumed)
	if resumedSince || !pauseChanged(&m.job).After(pauseChanged(job)) {
		return
	}
	job.Pause, job.Resumed, d.changed = m.job.Pause, m.job.Resumed, true
	if d.record.paused() {
		job.Pause.Doubtful = true
		return
	}
	// A replica that had not read the end of the pause may have excused later due times. They are missed,
	// unless they are known to be dealt with.
	wronglyExcused := func(run runs.Run) bool { return run.State == runs.Paused && run.Due.After(job.Resumed) }
	if i := slices.IndexFunc(d.record.Runs, wronglyExcused); i >= 0 {
		d.replaceEntry(i, func(after, until time.Time) {
			d.leaveOut(c, after, job.Resumed, runs.Paused)
			d.leaveOut(c, latest(after, latest(job.Resumed, m.after)), until, runs.Missed)
		})
	}
}

// mergeSuccess restores the time of the last success.
func (m memory) mergeSuccess(d *decision) {
	known := m.job.LastSuccess
	// A record that has this success and an earlier LastSuccess has had another one, by a slower clock.
	recorded := slices.ContainsFunc(d.record.Runs, func(run runs.Run) bool { return run.State == runs.Succeeded && run.Ended.Equal(known) })
	if known.After(d.record.Job.LastSuccess) && !recorded {
		d.record.Job.LastSuccess, d.changed = known, true
	}
}

// mergeAttempts restores the remembered entries, together with the retry or repeat that they left open.
func (m memory) mergeAttempts(d *decision, stored record, c calendar, lost bool) {
	var missing []runs.Run
	for _, run := range m.entries {
		// Only an attempt that has ended proves a loss by itself, since a start may be taken back.
		if (lost || isEndedAttempt(run)) && stored.lacks(run) {
			missing = append(missing, run)
		}
	}
	// An attempt that began before a missing entry, or before a Forget, is known to be over.
	events := slices.Clip(missing)
	if lost && !m.forgottenAt.IsZero() {
		events = append(events, runs.Run{Due: m.forgottenAt, Began: m.forgottenAt})
	}
	for _, event := range events {
		d.dropGuesses(stored, event)
	}
	incomplete, nothingOpen := lost || len(missing) > 0, d.record.Job.Open.Phase() == runs.None
	switch {
	case slices.ContainsFunc(events, stored.openBefore):
		d.record.Job.Open, d.wasOpen, d.changed = m.job.Open, m.job.Open, true
	case incomplete && nothingOpen && m.stillOpen(d.record, c):
		d.record.Job.Open, d.changed = m.job.Open, true
	}
	for _, run := range missing {
		d.restore(run)
	}
}

// lacks reports whether r would be more complete with run. It would not be if it has a later attempt of
// the same due time, or if the history no longer reaches back that far.
func (r record) lacks(run runs.Run) bool {
	superseded := slices.ContainsFunc(r.Runs, func(other runs.Run) bool {
		later := other.Attempt > run.Attempt || follows(other, run)
		return later && other.Spans(run.Due) && !sameAttempt(other, run)
	})
	if superseded || !run.Begun() {
		return false
	}
	if i := slices.IndexFunc(r.Runs, func(other runs.Run) bool { return sameAttempt(other, run) }); i >= 0 {
		return certainty(r.Runs[i]) < certainty(run)
	}
	beyondHorizon := run.Scheduled() && !run.Due.After(r.Job.Horizon)
	// The last entry of a full history may be one that has outlasted newer manual runs.
	beyondHistory := run.Manual && r.Full() && r.indexFor(run) >= len(r.Runs)-1
	return !beyondHorizon && !beyondHistory
}

// dropGuesses removes the entry that stands in for the outcome of run, such as its death. If stored shows an
// earlier attempt as running, that becomes unknown without a report, since its real outcome has had one.
func (d *decision) dropGuesses(stored record, run runs.Run) {
	isGuess := func(other runs.Run) bool { return sameAttempt(other, run) }
	if earlier := stored.Last(); stored.running() && precedes(earlier, run) {
		isEarlier := func(other runs.Run) bool { return sameAttempt(other, earlier) }
		d.alerts = slices.DeleteFunc(d.alerts, isEarlier)
		if i := slices.IndexFunc(d.record.Runs, isEarlier); i >= 0 {
			d.record.Runs[i] = d.withLostOutcome(earlier)
		}
	}
	d.record.Runs, d.alerts = slices.DeleteFunc(d.record.Runs, isGuess), slices.DeleteFunc(d.alerts, isGuess)
}

// openBefore reports whether r has a due time open whose last attempt is run or precedes it. The replica's
// memory of what is open is then newer than r.
func (r record) openBefore(run runs.Run) bool {
	open := r.Job.Open
	if open.Phase() == runs.None {
		return false
	}
	attempt := runs.Run{Due: open.Due, Began: open.Began}
	if entry := r.entryOf(open.Due); entry != nil && entry.Attempt > 0 {
		attempt = *entry
	}
	return sameAttempt(attempt, run) || precedes(attempt, run)
}

// stillOpen reports whether the remembered retry or interrupted run is still to be made. It is not if
// the record has as recent an attempt of it, or has gone on to the next due time.
func (m memory) stillOpen(r record, c calendar) bool {
	open := m.job.Open
	settles := func(run runs.Run) bool {
		if !run.Scheduled() || run.Excused() {
			return false
		}
		if !run.Due.Equal(open.Due) {
			return reached(c.next(open.Due), run.Due)
		}
		asRecent := run.Attempt >= open.Attempts || !run.Began.Before(m.newest().Began)
		counts := !run.Manual || run.State == runs.Succeeded // A failed Repeat uses up no attempt.
		return run.Attempt > 0 && asRecent && counts
	}
	return open.Phase() != runs.None && !slices.ContainsFunc(r.Runs, settles)
}

// restore puts a remembered entry behind those that are newer.
func (d *decision) restore(run runs.Run) {
	i := d.record.indexFor(run)
	if run.State == runs.Running {
		run = d.withLostOutcome(run)
		d.alerts = append(d.alerts, run)
	}
	d.record.Insert(i, run)
	d.changed = true
}

func (d *decision) withLostOutcome(run runs.Run) runs.Run {
	run.State, run.Ended, run.Error = runs.Unknown, d.now, lostRecord
	return run
}

// indexFor returns where run belongs in the history.
func (r record) indexFor(run runs.Run) (index int) {
	for i, other := range r.Runs {
		newer := follows(other, run) || other.Due.After(run.Due) && !other.Excused()
		if run.Manual { // It may repeat a due time of any age.
			newer = !other.Began.Before(run.Began)
		}
		if newer {
			index = i + 1
		}
	}
	return index
}

// follows reports whether entry a is at least as recent as b. An entry for due times that were left out never
// follows an attempt, since the replica that made it may not have known of the attempt.
func follows(a, b runs.Run) bool {
	return !a.Began.Before(b.Began) && (a.Attempt > 0 || b.Attempt == 0)
}

// precedes reports whether attempt a comes before b by due time and number. It must also have begun no later,
// since a due time can begin again with the same number after a loss.
func precedes(a, b runs.Run) bool {
	if a.Due.Equal(b.Due) {
		return a.Attempt < b.Attempt && !a.Began.After(b.Began)
	}
	return a.Due.Before(b.Due) && a.Began.Before(b.Began)
}

// certainty orders the states of one attempt. Unknown and Dead are what others conclude from one without an outcome.
func certainty(run runs.Run) int {
	guesses := []runs.State{runs.Running, runs.Unknown, runs.Dead}
	if i := slices.Index(guesses, run.State); i >= 0 {
		return i
	}
	return len(guesses)
}

func sameAttempt(a, b runs.Run) bool {
	return a.Token == b.Token && a.Began.Equal(b.Began) && a.Due.Equal(b.Due)
}

func isEndedAttempt(run runs.Run) bool { return run.Attempt > 0 && run.State != runs.Running }
