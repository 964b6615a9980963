package guard

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/internal/scope"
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
// Work that has handled such a call says so with retry.Permanent: an error with that mark is a failure,
// unless ctx has ended or it wraps [ErrLost], [ErrUnavailable], [ErrClosed] or fence.ErrStale.
//
// Everything else is a failure, including a lock that somebody else holds, and a time limit that ends
// during an ordinary round trip; see ErrUnavailable. Work that reaches its [MaxHold] has failed whatever
// happened inside it, and for the work around it that is an error like any other.
func Classify(ctx context.Context, err error) Verdict {
	if err == nil {
		return Succeeded
	}
	switch c, why := enclosing(ctx), endOf(ctx); {
	case c.reachedMaxHold(why):
		return Failed
	case why != nil, interrupts(err):
		return Interrupted
	case declaredFailure(err):
		return Failed
	case interrupts(c.innerCause()):
		return Interrupted
	}
	return Failed
}

// interrupts reports whether err comes from the locks, and not from a limit that the program has set.
func interrupts(err error) bool { return isLockFailure(err) && !fromOwnLimit(err) }

// Cause returns why the work that got ctx may be unfinished, or nil. If ctx has ended, that is context.Cause.
// Otherwise it is the error of an inner call that lost its lock, could not reach the store or met a closed Guard.
// An inner call is one that the work has made with its own context.
//
// Cause forgets that error if the work repeats the same operation on the same name, and the repeat succeeds. So a
// successful [Load] makes up for a failed Load, but not for a failed [Save] or [Do]. After an outage it is enough that
// the store answers the repeat, even with a refusal.
//
// Two errors stay until the work ends. One is the refusal of a fencing token, which also interrupts all other work
// under that lock. The other is any error that occurs while 1,024 earlier ones are still remembered.
//
// Errors from deeper levels count too, unless the function in between has returned nil, failed with retry.Permanent
// or reached [MaxHold]. [Acquire] and [Guard.Track] have no such function, so the errors inside them always count.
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

// ReportEnd passes the result of an operation on n to the work that ctx belongs to, for [Cause]. [Do] does that
// itself. ReportEnd is for a function such as job.RunDue, which makes several calls or may fail before the first.
//
//   - Report nil if the work was done. Cause then forgets the errors of those calls.
//   - Report [ErrHeld] if the work was skipped, and the work's own error if it failed. Cause then forgets an outage
//     that those calls have met, but not a lock that they have lost.
//   - Report a lost lock, an outage or a closed Guard as it is. Cause then returns that error.
func ReportEnd(ctx context.Context, n Name, err error) {
	if n.check() != nil {
		return
	}
	if _, isHandler := ctx.(*scope.Handler); isHandler { // A handler has asked for these names too.
		for _, usual := range n.usualSpellings() {
			ReportEnd(ctx, usual, err)
		}
	}
	now := time.Now()
	n.noteInner(ctx, "ReportEnd", now, err)
	if isLockFailure(err) {
		return
	}
	for _, operation := range []string{"", "Load", "Save", "Holder"} {
		n.noteInner(ctx, operation, now, err)
	}
}
