package storekit

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
)

// Recover sets *err to the result of [Recovered] if there is a panic. It must be deferred directly.
// Every call of the user's client needs it or [Call]: on a goroutine of the store a panic would end the
// process, and on the caller's it would skip the store's own bookkeeping.
func Recover(what string, err *error) {
	if p := recover(); p != nil {
		*err = Recovered(what, p)
	}
}

// Call returns the error of f, or its panic as [Recover] does.
func Call(what string, f func() error) (err error) {
	defer Recover(what, &err)
	return f()
}

// Recovered logs a panic with its stack, and returns a [Permanent] error with the text "what: value".
// A store does not repeat such a request. A Guard takes its outcome for unknown, and the error for an outage.
func Recovered(what string, value any) error {
	slog.Error("guard: the client of a store panicked", "panic", value, "stack", string(debug.Stack()))
	return Permanent(&panicError{fmt.Sprintf("%s: %v", what, value)})
}

// IsPanic reports whether err comes from [Recovered].
func IsPanic(err error) bool {
	_, is := errors.AsType[*panicError](err)
	return is
}

// panicError keeps only the text of the value, which must not pass for an answer if it is an error.
type panicError struct{ text string }

func (e *panicError) Error() string { return e.text }

// Panicked is what package guard looks for.
func (*panicError) Panicked() {}
