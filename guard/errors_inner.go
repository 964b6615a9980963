package guard

import (
	"errors"
	"slices"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file marks the errors of calls inside locked work. Do returns its function's error unchanged, so without the mark
// an inner refusal would pass for that of the outer call, and a client would be told to repeat work that has run.

// refusals are the errors that otherwise say that nothing has run.
var refusals = []error{ErrHeld, ErrUnavailable, ErrClosed, scope.ErrWaitEnded}

// innerError returns err as the error of a call that c's work has made. Its text stays the same, and it matches all that
// err does. c may be nil.
func (c *call) innerError(err error) error {
	if err == nil || !c.isLockedWork() {
		return err
	}
	if held, is := err.(*HeldError); is { //nolint:errorlint // Callers tell a bare one from a joined one, so it keeps its type.
		marked := *held
		marked.inWork = true
		return &marked
	}
	if slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) }) {
		return &inWorkError{err}
	}
	return err
}

// isLockedWork reports whether c's work, or any work around it, holds a lock and may have had an effect. Filling a cache
// does not count, and neither does leading, under which a whole server may run. c may be nil.
func (c *call) isLockedWork() bool {
	for ; c != nil; c = c.outer {
		hasLock := c.name != tracked
		if hasLock && !c.plan.caches && !c.plan.endless {
			return true
		}
	}
	return false
}

// inWorkError also matches scope.ErrInWork.
type inWorkError struct{ error }

func (e *inWorkError) Unwrap() error      { return e.error }
func (*inWorkError) Is(target error) bool { return target == scope.ErrInWork }
