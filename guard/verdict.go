package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// Verdict says how work has ended. See [Classify].
type Verdict string

// Work ends in one of these three ways.
const (
	Succeeded   Verdict = "succeeded"   // It has finished.
	Failed      Verdict = "failed"      // It has an error of its own, panicked or reached MaxHold.
	Interrupted Verdict = "interrupted" // It was kept from finishing, so another attempt may succeed.
)

// Classify is the rule by which jobs, [OncePer] and the middlewares decide how work has ended. Call
// it with the work's context and error, before the lock is released.
//
// A nil error is a success. With any other, the work was interrupted if ctx has ended, or if a lost
// lock, an unreachable store or a closed Guard has cut short the work or a call inside it. The
// latter is known from [Cause], so it does not matter how the work wraps or replaces that error.
// Everything else is a failure, including a lock that somebody else holds, and the [MaxHold] of
// the work or of a call inside it.
func Classify(ctx context.Context, err error) Verdict {
	if err == nil {
		return Succeeded
	}
	c, why := enclosing(ctx), endOf(ctx)
	if why != nil {
		if name, ok := overran(why); ok && (c == nil || c.guards(name)) {
			return Failed
		}
		return Interrupted
	}
	if why = err; !cutShort(why) {
		why = c.innerCause()
	}
	if _, ok := overran(why); ok || why == nil {
		return Failed
	}
	return Interrupted
}

// overran returns the name whose MaxHold err is about.
func overran(err error) (name string, ok bool) {
	if lost, is := errors.AsType[*LostError](err); is && lost.Reason == LostMaxHold {
		return lost.Name, true
	}
	return "", false
}

// guards reports whether name is a lock of c's own work, as opposed to one around it.
func (c *call) guards(name string) bool {
	return c.name == name || c.plan.group != nil && c.plan.group.calls[name] != nil
}

// Cause returns why the work that got ctx may be unfinished, or nil. That is context.Cause if ctx
// has ended. Otherwise it is the error of a call inside the work that lost its lock, could not reach
// the store or met a closed Guard, unless a later call for the same name has succeeded. Beyond 1,024
// such names at a time the cause stays until the work ends, as does the refusal of a fencing token.
func Cause(ctx context.Context) error {
	if err := endOf(ctx); err != nil {
		return err
	}
	return enclosing(ctx).innerCause()
}

// endOf is context.Cause, but does not wait for the timer of a deadline. Whatever has copied the
// deadline, such as a database driver, may give up a moment before that fires.
func endOf(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && ctx.Err() == nil && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return context.Cause(ctx)
}

// cutShort reports whether err comes from the locks, as opposed to the work. A refused token means
// that the lock was lost.
func cutShort(err error) bool {
	if err == nil {
		return false
	}
	defer func() { _ = recover() }() // The work may have returned a nil pointer whose Unwrap panics.
	return errors.Is(err, ErrLost) || errors.Is(err, ErrUnavailable) || errors.Is(err, ErrClosed) || errors.Is(err, fence.ErrStale)
}
