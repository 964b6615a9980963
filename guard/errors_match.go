package guard

import (
	"context"
	"errors"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/backoffmark"
	"github.com/holdfast-go/holdfast/retry"
)

// This file has the predicates by which the package sorts errors.

// permanent reports whether the store would answer the same again.
func permanent(err error) bool {
	return errors.Is(err, ErrInvalid) || errors.Is(err, ErrUnsupported) || retry.IsPermanent(err)
}

// isRetryable reports whether asking again may help after err.
func isRetryable(err error) bool {
	return errors.Is(err, ErrHeld) || errors.Is(err, ErrUnavailable) && !permanent(err)
}

// shouldAskAgain reports whether a call that waits for a lock asks again after err.
func shouldAskAgain(err error) bool { return isRetryable(err) && !fromPanic(err) }

func fromPanic(err error) bool {
	_, is := errors.AsType[*panicError](err)
	return is
}

// released reports whether a release that returned err needs no other attempt.
func released(err error) bool {
	return err == nil || errors.Is(err, ErrLost) || permanent(err)
}

// forced reports whether err says that [Inspector.Break] ended the lease.
func forced(err error) bool {
	lost, ok := errors.AsType[*LostError](err)
	return ok && lost.Reason == LostForced
}

// mayBeGranted reports whether a request that failed with err may have been granted
// all the same, now or later.
func mayBeGranted(err error) bool {
	var r interface{ Refused() bool }
	if errors.As(err, &r) && r.Refused() {
		return false
	}
	var m interface{ MaybeGranted() bool }
	if errors.As(err, &m) && m.MaybeGranted() {
		return true
	}
	return !errors.Is(err, ErrHeld) && !permanent(err)
}

// isContextError reports whether err only says that ctx has ended. A dial that timed out by
// itself says more.
func isContextError(ctx context.Context, err error) bool {
	return ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)))
}

// isLockFailure reports whether err comes from the locks, as opposed to the work. A refused token means
// that the lock was lost.
func isLockFailure(err error) bool {
	if err == nil {
		return false
	}
	defer func() { _ = recover() }() // The work may have returned a nil pointer whose Unwrap panics.
	return errors.Is(err, ErrLost) || errors.Is(err, ErrUnavailable) || errors.Is(err, ErrClosed) || errors.Is(err, fence.ErrStale)
}

// fromOwnLimit reports whether err is that of a MaxHold, or of a wait limit that was too short to show
// an outage.
func fromOwnLimit(err error) bool {
	if errors.Is(err, ErrLost) {
		return overran(err) != nil
	}
	outage, is := errors.AsType[*outageError](err)
	return is && outage.unproven
}

// overran returns the loss by MaxHold that err is about, or nil.
func overran(err error) *LostError {
	if lost, is := errors.AsType[*LostError](err); is && lost.Reason == LostMaxHold {
		return lost
	}
	return nil
}

// declaredFailure reports whether the work has marked an error of its own with retry.Permanent.
func declaredFailure(err error) bool {
	defer func() { _ = recover() }() // See isLockFailure.
	return backoffmark.In(err) && !isLockFailure(err)
}

// moreSpecific chooses which of two failures to report. A timeout says less than any other.
func moreSpecific(earlier, later error) error {
	if errors.Is(earlier, ErrUnavailable) && vagueness(later) > vagueness(earlier) {
		return earlier
	}
	return later
}

func vagueness(err error) int {
	if e, ok := errors.AsType[*outageError](err); ok && e.cause == nil {
		return 2
	}
	var t interface{ Timeout() bool }
	if errors.As(err, &t) && t.Timeout() {
		return 1
	}
	return 0
}

// errorType returns the ErrorType of an [Outcome] for err.
func errorType(err error) string {
	var typed interface{ ErrorType() string }
	if errors.As(err, &typed) {
		return typed.ErrorType()
	}
	return "other"
}
