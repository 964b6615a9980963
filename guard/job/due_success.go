package job

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// ErrNotSucceeded reports to the caller of [RunDue] that the newest due time has not succeeded, and that
// waiting would not change that.
var ErrNotSucceeded = errors.New("job: the newest due time has not succeeded")

// verdict returns the error of RequireSuccess for the newest due time, which may be zero.
func (r *replica) verdict(rec record, due time.Time) error {
	if rec.succeeded(due) {
		return nil
	}
	entry := rec.outcomeOf(r.calendar, due)
	if entry != nil && !entry.Spans(due) {
		due = cmp.Or(entry.Due, entry.Began)
	}
	at := r.local(due).Format(time.RFC3339Nano)
	switch {
	case due.IsZero() || entry == nil && reached(rec.Job.Pause.At, due):
		return nil
	case entry == nil && r.hasBegun(due):
		return fmt.Errorf("%w: %q due at %s was begun before Forget deleted its record", ErrNotSucceeded, r.name, at)
	case entry == nil:
		return fmt.Errorf("%w: %q has no run for %s; a new job runs only if it is less than a minute late, or within its catch-up", ErrNotSucceeded, r.name, at)
	case entry.State == runs.Succeeded || entry.State == runs.Paused || entry.Missed == 0 && rec.succeeded(entry.Due):
		return nil
	case entry.Error == "":
		return fmt.Errorf("%w: %q due at %s is %s", ErrNotSucceeded, r.name, at, entry.State)
	}
	return fmt.Errorf("%w: %q due at %s is %s: %s", ErrNotSucceeded, r.name, at, entry.State, entry.Error)
}

// unlessMadeGood drops the error of this call's own attempt if RequireSuccess is met by a later one.
func (r *replica) unlessMadeGood(runErr error, rec record, target time.Time) error {
	if r.requireSuccess && rec.succeeded(r.calendar.previous(target)) {
		return nil
	}
	return runErr
}
