package job

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// Each call of RunDue is a new replica. Under AtMostOnce its Guard therefore remembers the due times that it
// has begun. It remembers nothing else, because a later call cannot tell a lost record from one that Forget
// has deleted, and must not bring back the pause or position of a deleted record.

// usesGuardMemory reports whether this replica is a call of RunDue under AtMostOnce.
func (p policy) usesGuardMemory() bool { return p.atMostOnce && p.isPolled() }

func (p policy) hasBegun(due time.Time) bool { return slices.ContainsFunc(p.starts.Dues, due.Equal) }

// begunBeforeForget reports whether r starts anew after Forget, and the Guard has begun the due time before.
// That due time does not begin again. It gets no entry, which would raise an alert.
func (p policy) begunBeforeForget(r record, due time.Time) bool {
	forgotten := r.Job.Forgotten || p.starts.Forgotten
	return forgotten && len(r.Job.Cursors) == 0 && p.hasBegun(due)
}

// leaveOutBegun records the newest due time of a span that the Guard has begun and the record has lost.
// Its outcome is unknown, and so is that of the due times before it.
func (p policy) leaveOutBegun(d *decision, s span) {
	var newest time.Time
	for _, due := range p.starts.Dues {
		inSpan := due.After(s.after) && !due.After(s.until) && s.calendar.has(due)
		if inSpan && !d.record.covers(due) {
			newest = latest(newest, due)
		}
	}
	if !newest.IsZero() {
		d.leaveOut(s.calendar, s.after, newest, runs.Unknown)
	}
}
