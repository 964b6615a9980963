package job

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// RunNow calls fn under the job's lock, with the present time in UTC as due, and returns its error.
// Like [guard.Do], it waits for a run in progress, and reports a lost lock even if fn has succeeded.
// The run is recorded as manual and is never repeated. It replaces no scheduled run: one that comes
// due meanwhile begins afterwards. Its outcome becomes the job's state, even if the last due time has failed.
// To run a failed due time again, use [Repeat].
func RunNow(ctx context.Context, n guard.Name, fn func(ctx context.Context, due time.Time) error) error {
	return runByHand(ctx, callerRunNow, n, fn, func(_ *replica, d *decision) error {
		if d.record.blank && d.record.Format == 0 {
			d.beginRecord(d.now)
		}
		d.run.Due, d.record.blank = d.now, false
		return nil
	})
}

// Repeat runs a due time again, or one that was left out. fn gets it in the zone of its schedule, as
// under [Run], so an idempotency key stays the same. The zero time selects the newest due time in the
// history that has failed, was interrupted, was missed or is unknown, and has not succeeded since.
//
// The run is recorded as the next attempt of that due time, and its success cancels a pending retry.
// It uses up no automatic attempt and causes none. Repeat also runs a due time that has succeeded,
// and does not ask whether the job's replicas use [AtMostOnce].
//
// It returns [guard.ErrInvalid] without calling fn if there is nothing to select, or if due is no
// due time of the job or is still to be taken by a replica. Otherwise it returns as [RunNow] does.
// Once a due time has left the history, Repeat recognizes it only if it belongs to a [Cron] or [Every]
// schedule that is still in use.
func Repeat(ctx context.Context, n guard.Name, due time.Time, fn func(ctx context.Context, due time.Time) error) error {
	return runByHand(ctx, callerRepeat, n, fn, func(r *replica, d *decision) error {
		if d.record.blank {
			return d.record.errNoJob(n)
		}
		d.settlePause()
		rec, due := d.record, due.UTC()
		if due.IsZero() {
			var err error
			if due, err = rec.lastUnfinished(n); err != nil {
				return err
			}
		} else if !rec.passed(due) {
			return invalid("%s is no due time of %q, or one that no replica has taken yet", due.Format(time.RFC3339Nano), n)
		}
		d.run, r.calendar.zone = runs.Open{Due: due, Attempts: rec.attempts(due)}, rec.zoneOf(due)
		return nil
	})
}

// runByHand makes the attempt that choose puts into the decision.
func runByHand(
	ctx context.Context, c caller, n guard.Name, fn func(context.Context, time.Time) error, choose func(*replica, *decision) error,
) (err error) {
	defer func() { guard.ReportEnd(ctx, n, err) }()
	r, err := newRunner(ctx, c, n, fn)
	if err != nil {
		return err
	}
	var res result
	do := doLocked
	if c == callerRepeat {
		do = doOnJob
	}
	err = do(ctx, n, func(ctx context.Context) error {
		res = r.hold(ctx, func(rec record, now time.Time) (decision, error) {
			d := takeOver(rec, now)
			err := choose(r, &d)
			return d, err
		})
		return joined(res.runErr, res.err)
	})
	if !res.ran {
		return notBegun(err)
	}
	if res.err == nil {
		return err
	}
	saved := r.saveOutcome(ctx)
	if !saved {
		return err
	}
	if lost, ok := errors.AsType[*guard.LostError](err); ok && !errors.Is(res.runErr, guard.ErrLost) {
		return joined(res.runErr, lost)
	}
	return res.runErr
}

// lastUnfinished returns the due time that Repeat selects by default.
func (r record) lastUnfinished(n guard.Name) (newest time.Time, err error) {
	for _, run := range r.Runs {
		if !run.Scheduled() || run.Excused() || !run.Due.After(newest) {
			continue
		}
		due := run.Due
		c, listed := r.dueTimesOf(run)
		for listed && due.After(run.First()) && r.succeeded(due) {
			due = latest(run.First(), c.newest(run.First(), due.Add(-1)))
		}
		switch {
		case !r.succeeded(due) && due.After(newest):
			newest, err = due, nil
		case !listed && r.successesIn(run) < run.Missed:
			newest, err = due, invalid("%q has left out %d due times from %s to %s, which only its schedule can list; name the one to repeat",
				n, run.Missed, run.FirstDue.Format(time.RFC3339Nano), due.Format(time.RFC3339Nano))
		}
	}
	if newest.IsZero() {
		return newest, invalid("no due time in the last 20 entries of %q is unfinished; name the one to repeat", n)
	}
	return newest, err
}

// successesIn counts the due times within an entry that have succeeded.
func (r record) successesIn(entry runs.Run) int {
	found := map[int64]bool{}
	for _, run := range r.Runs {
		if run.State == runs.Succeeded && run.Scheduled() && entry.Spans(run.Due) {
			found[run.Due.UnixNano()] = true
		}
	}
	return len(found)
}

// dueTimesOf returns a calendar that has the due times of an entry between its first and last. ok is
// false for a custom schedule. Release 721cc7e stores no text, so a schedule of the record may stand
// in if it has just as many.
func (r record) dueTimesOf(entry runs.Run) (c calendar, ok bool) {
	if entry.Missed <= 2 && !entry.AtLeast {
		return calendar{schedule: single{}}, true
	}
	if c, ok = parseText(entry.Schedule); ok && c.has(entry.FirstDue) && c.has(entry.Due) {
		return c, true
	}
	for _, cursor := range r.Job.Cursors {
		c = restore(cursor)
		last := entry.FirstDue
		for i := 1; i < entry.Missed && !last.IsZero(); i++ {
			last = c.next(last)
		}
		if c.id != "" && c.has(entry.FirstDue) && last.Equal(entry.Due) {
			return c, true
		}
	}
	return calendar{}, false
}

// passed reports whether t is a due time that replicas will not begin for the first time any more.
func (r record) passed(t time.Time) bool {
	if open := r.Job.Open; open.Phase() == runs.NotBegun && open.Due.Equal(t) {
		return false
	}
	entry := r.entryOf(t)
	if entry != nil {
		if c, listed := r.dueTimesOf(*entry); entry.Due.Equal(t) || entry.First().Equal(t) || listed && c.has(t) {
			return true
		}
	}
	return slices.ContainsFunc(r.Job.Cursors, func(c runs.Cursor) bool {
		known := restore(c)
		if known.id == "" { // Which times a custom schedule has inside an entry is up to the caller.
			return entry != nil
		}
		return known.has(t) && !t.After(c.After)
	})
}

// attempts returns the highest number that an attempt of due has had.
func (r record) attempts(due time.Time) (n int) {
	if r.Job.Open.Due.Equal(due) {
		n = r.Job.Open.Attempts
	}
	for _, run := range r.Runs {
		if run.Scheduled() && run.Due.Equal(due) {
			n = max(n, run.Attempt)
		}
	}
	return n
}

// zoneOf returns the zone in which replicas pass the due time on. The schedule may be gone or
// custom, or have moved to another zone, and then the stored offset stands for it.
func (r record) zoneOf(due time.Time) *time.Location {
	entry, texts := r.entryOf(due), []string{}
	if entry != nil {
		texts = append(texts, entry.Schedule)
	}
	for _, c := range r.Job.Cursors {
		texts = append(texts, c.Text)
	}
	var zone *time.Location
	for _, text := range texts {
		if c, ok := parseText(text); zone == nil && ok && c.has(due) {
			zone = c.zone
		}
	}
	if entry == nil || entry.Offset == offsetOf(entry.Due, zone) {
		return zone
	}
	if t, err := time.ParseInLocation(offsetLayout, entry.Offset, time.UTC); err == nil {
		return t.Location()
	}
	return zone // Release 721cc7e stores no offset.
}

const offsetLayout = "Z07:00"

// offsetOf returns the offset to store with a due time, which is empty for a nil zone.
func offsetOf(due time.Time, zone *time.Location) string {
	if zone == nil {
		return ""
	}
	return due.In(zone).Format(offsetLayout)
}
