package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file says how a schedule enters a record, and what its replicas owe to the other schedules.
// No replica announces its departure, so a schedule counts as in use until nobody takes one of its due times.

const (
	maxCursors   = 8             // schedules side by side
	retireAfter  = time.Minute   // A schedule whose due time nobody takes for this long has no replica left.
	retirePolled = 2 * time.Hour // An outside scheduler may call RunDue long after a due time.
)

// join makes sure that the record has this replica's schedule. A starting replica whose schedule is
// not the current one is a deploy or a rollback. It gets the schedules that have due times waiting.
func (p policy) join(d *decision) (inherited []runs.Cursor) {
	job, id := d.record.Job, p.calendar.id
	deploy := !p.joined && d.record.current().ID != id
	for _, c := range job.Cursors {
		if deploy && c.ID != id && p.inherits(d, c) {
			inherited = append(inherited, c)
		}
	}
	if own := d.record.cursor(id); own != nil {
		// Status must not expect a caller of RunDue to retire another schedule promptly.
		if p.isPolled() && !own.Polled && len(job.Cursors) > 1 {
			own.Polled, d.changed = true, true
		}
		if deploy {
			d.promote(id)
		}
		return inherited
	}
	own, moved := p.newCursor(d.record), d.record.ofOncePer() && d.record.Last().State == runs.Succeeded
	after, first := own.After, own.Next
	job.Cursors, d.changed = slices.Insert(job.Cursors, 0, own), true
	// OncePer allows a tenth of a period for schedules and clocks that are not exact.
	if moved && reached(first, d.now) && first.Sub(after) < min(p.calendar.gap(first)/10, d.record.Last().CoolDown) {
		p.settle(d, span{id: id, calendar: p.calendar, after: after, until: first, newest: runs.Replaced, older: runs.Replaced})
	}
	return inherited
}

// inherits reports whether a starting replica takes over the waiting due times of another schedule.
func (p policy) inherits(d *decision, other runs.Cursor) bool {
	waiting, own := d.record.owed(other, d.now), d.record.cursor(p.calendar.id)
	switch {
	case waiting.IsZero():
		return false
	case !p.isPolled() || own == nil:
		return true
	}
	// Each call of RunDue is a starting replica, so callers that take turns have to give each other time. But if
	// this schedule has not taken a due time yet, those from before it entered the record passed in downtime.
	beforeDeploy := !p.calendar.has(own.After) && !waiting.After(own.After)
	return beforeDeploy || !retireAt(other).After(d.now)
}

// announce adds this replica's schedule behind the others, and leaves the rest of join for later. Its
// due times then count even if all replicas are replaced before that.
func (p policy) announce(d *decision) {
	if job := d.record.Job; d.record.cursor(p.calendar.id) == nil {
		job.Cursors, d.changed = append(job.Cursors, p.newCursor(d.record)), true
	}
}

func (p policy) newCursor(r record) runs.Cursor {
	after := p.start(r)
	return runs.Cursor{ID: p.calendar.id, Text: p.calendar.text, After: after, Next: p.calendar.next(after), Polled: p.isPolled()}
}

// start returns the time after which the due times of a schedule count that the record lacks.
func (p policy) start(r record) time.Time {
	switch {
	case !p.known.after.IsZero():
		return p.known.after
	case r.ofOncePer():
		return r.Job.Horizon
	}
	// A caller of RunDue is first seen at or after a due time of its own. If it is late, the
	// previous schedule may have done that work.
	recent := p.calendar.newest(p.from.Add(-p.lookBack()), p.from)
	if recent.IsZero() || p.from.Sub(recent) >= time.Minute && r.standIn(p.calendar, recent) != nil {
		return p.from
	}
	if p.begunBeforeForget(r, recent) {
		return recent
	}
	return recent.Add(-1)
}

// promote makes a schedule the current one.
func (d *decision) promote(id string) {
	cursors := d.record.Job.Cursors
	if i := slices.IndexFunc(cursors, func(c runs.Cursor) bool { return c.ID == id }); i > 0 {
		cursors[0], cursors[i], d.changed = cursors[i], cursors[0], true
	}
}

// inherit settles what was due under other schedules before this deploy, as their replicas would
// have after downtime. Only a run that this schedule begins for about the same time replaces one.
func (p policy) inherit(d *decision, cursors []runs.Cursor) {
	for _, c := range cursors {
		s := span{id: c.ID, calendar: restore(c), after: c.After, until: earliest(p.from, d.now), older: runs.Missed}
		if newest := s.calendar.newest(s.after, s.until); d.begins() && p.calendar.nearest(newest).Equal(d.run.Due) {
			s.newest = runs.Replaced
		}
		p.settle(d, s)
	}
}

// superseded reports whether an inherited schedule has a newer due time waiting than the span of this
// replica's own, and the newest one of that span does not stand for it. The newer one is then made up.
func (p policy) superseded(d *decision, own span, inherited []runs.Cursor) bool {
	return slices.ContainsFunc(inherited, func(c runs.Cursor) bool {
		due, other := p.calendar.newest(own.after, own.until), restore(c).newest(c.After, earliest(p.from, d.now))
		return other.After(due) && !d.record.covers(other) && !p.calendar.nearest(other).Equal(due)
	})
}

// retireOthers settles the schedules whose due times nobody takes. If one still has a replica, that
// joins again from where it was.
func (p policy) retireOthers(d *decision) {
	for i, c := range slices.Clone(d.record.Job.Cursors) {
		crowded := i >= maxCursors
		if c.ID == p.calendar.id || c.Next.IsZero() && p.joined && !crowded {
			continue
		}
		gone := crowded || !retireAt(c).After(d.now) || d.record.fading(c.Next)
		// Looking just after the due time lets this replica repeat the run if its process dies.
		for _, at := range []time.Time{c.Next.Add(time.Second), c.Next.Add(retireAfter), retireAt(c)} {
			if !gone && at.After(d.now) {
				d.wake = earliest(d.wake, at)
			}
		}
		if !gone && c.Next.Add(retireAfter).After(d.now) {
			continue
		}
		s := span{id: c.ID, calendar: restore(c), after: c.After, older: runs.Missed}
		if s.until = d.record.pending(s.calendar, c.After, d.now); !s.until.IsZero() && !d.record.replaces(p.calendar, s.calendar, c.After, s.until) {
			p.settle(d, s)
		}
		if gone {
			s.until, s.newest, s.older, s.leave = d.now, runs.Replaced, runs.Replaced, true
			p.settle(d, s)
		}
	}
}

func retireAt(c runs.Cursor) time.Time {
	if c.Polled {
		return c.Next.Add(retirePolled)
	}
	return c.Next.Add(retireAfter)
}

// replaces reports whether a run of schedule c stands for the due time of another one, which is
// settled up to after. That is the run of c's nearest due time. If c was deployed too late for it,
// the other schedule has to have served the job at least as close to it. Otherwise the change would
// cost a run, as when 02:30 becomes 02:00 at 02:15. So would replacing a due time that itself stands
// for one of c, as after a quick rollback.
func (r record) replaces(c, other calendar, after, due time.Time) bool {
	before := c.previous(due)
	if entry := r.entryOf(before); entry != nil && entry.State == runs.Replaced && other.nearest(before).Equal(due) {
		return false
	}
	nearest := c.nearest(due)
	return !nearest.IsZero() && (nearest.After(due) || r.covers(nearest) || nearest.Sub(after) <= due.Sub(nearest))
}

// owed returns the first due time of a cursor that has come and is still waiting, or zero. One that
// the current schedule replaces is not waiting, unless that schedule's replicas should have recorded
// so by now. Then nobody serves either of them.
func (r record) owed(c runs.Cursor, now time.Time) time.Time {
	current := r.current()
	switch {
	case !reached(c.Next, now):
		return time.Time{}
	case c.ID == current.ID:
		return c.Next
	}
	other := restore(c)
	due := r.pending(other, c.After, now)
	unattended := !current.Polled && !r.running() && now.Sub(latest(retireAt(c), r.Last().Ended)) > overdueAfter-retireAfter
	if due.IsZero() || unattended || !r.replaces(restore(current), other, c.After, due) {
		return due
	}
	return time.Time{}
}
