package runs

import "context"

// WithoutOvertimeKey is the key under which package guard answers [WithoutOvertime].
type WithoutOvertimeKey struct{}

// WithoutOvertime returns the context that work under a lock would have got without guard.RunToCompletion. It is for
// the requests that prepare a run, or only change its record. work must be the very context that the work has got,
// since anything that was added to it is left out.
func WithoutOvertime(work context.Context) context.Context {
	if ctx, ok := work.Value(WithoutOvertimeKey{}).(context.Context); ok {
		return ctx
	}
	return work
}
