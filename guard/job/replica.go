package job

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// replica is one call of Run, RunDue or a function for operators. It asks its policy what to do, and does that through
// its access. One goroutine at a time uses it.
type replica struct {
	policy
	access
	outbox outbox

	callCtx  context.Context // The call has got this context.
	calledAt time.Time       // This is by the local clock.
	fn       func(context.Context, time.Time) error
}

// newEditor returns a replica that only changes the record.
func newEditor(ctx context.Context, n guard.Name) (*replica, error) {
	a, err := newAccess(ctx, n)
	if err != nil {
		return nil, err
	}
	return &replica{caller: callerEdit, access: a, callCtx: ctx, calledAt: time.Now()}, nil
}

// newRunner returns a replica that also runs fn.
func newRunner(ctx context.Context, c caller, n guard.Name, fn func(context.Context, time.Time) error) (*replica, error) {
	r, err := newEditor(ctx, n)
	switch {
	case err != nil:
		return nil, err
	case fn == nil:
		return nil, invalid("the function of %q is nil", n)
	}
	r.caller, r.fn = c, fn
	return r, nil
}

// newScheduled returns a replica that runs fn at the due times of s.
func newScheduled(
	ctx context.Context, c caller, n guard.Name, s Schedule, fn func(context.Context, time.Time) error, opts []Option,
) (*replica, error) {
	r, err := newRunner(ctx, c, n, fn)
	if err != nil {
		return nil, err
	}
	r.calendar, err = newCalendar(s)
	if err != nil {
		return nil, err
	}
	return r, r.apply(opts)
}

// load reads and decodes the record.
func (r *replica) load(ctx context.Context) (record, error) {
	saved, err := r.readTimed(ctx)
	if err != nil {
		return record{}, err
	}
	return r.decode(ctx, saved)
}

// decode returns the record that was just read, and reports the events of a failed save that it turns out to have.
func (r *replica) decode(ctx context.Context, saved guard.Saved) (record, error) {
	stored, err := parse(r.about.Name, saved.Value)
	if err != nil {
		return record{}, err
	}
	stored.deleted = saved.Value == "" && saved.Version != guard.Version{}
	r.recallBegun()
	r.reportAll(ctx, r.outbox.takeConfirmed(stored))
	return stored, nil
}

// commit saves rec and reports its events. After an error the store may have it all the same.
func (r *replica) commit(ctx context.Context, rec record, events []runs.Run) error {
	if err := r.save(ctx, rec); err != nil {
		r.outbox.keepEvents(events)
		return err
	}
	r.committed(ctx, rec, events)
	return nil
}

func (r *replica) committed(ctx context.Context, rec record, events []runs.Run) {
	r.outbox.dropEvents()
	r.reportAll(ctx, events)
	r.noteStored(ctx, rec)
}

// noteStored remembers and reports a record that is in the store.
func (r *replica) noteStored(ctx context.Context, rec record) {
	r.remember(rec)
	if rec.current().ID == r.calendar.id {
		r.joined = true
	}
	r.reportChecked(ctx, rec)
}

// loadCompleted is load for the holder of the lock. It first saves a record that this replica could not save before,
// if that is still right.
func (r *replica) loadCompleted(ctx context.Context) (rec record, wasCompleted bool, err error) {
	stored, err := r.load(ctx)
	if err != nil || !r.outbox.completes(stored) {
		return stored, false, err
	}
	rec, events := r.outbox.contents()
	err = r.commit(ctx, rec, events)
	return rec, err == nil, err
}

// saveOutcome takes the lock again to save an outcome that the lease did not last for.
func (r *replica) saveOutcome(ctx context.Context) (saved bool) {
	r.lockAgain(ctx, func(ctx context.Context) {
		_, saved, _ = r.loadCompleted(ctx) // The caller reports the error of the first try.
	})
	return saved
}
