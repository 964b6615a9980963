// Package untraced keeps the requests that holdfast repeats by itself, such as polls and renewals, out of
// the traces of an instrumented client. Under the caller's span they would fill one trace without a bound,
// and under no span each would start a trace.
//
// The engine and the stores must not import OpenTelemetry, so they only mark a context. Package otelx gives
// the mark its effect. That holds for the whole process, since a store's own goroutines serve many Guards.
package untraced

import (
	"context"
	"fmt"
)

// Override returns the value that a marked context has for key, or nil to leave that to its parent.
// Only the initialization of package otelx sets it.
var Override = func(any) any { return nil }

// Background is a marked context.Background.
var Background = Context(context.Background())

// Context returns ctx with the mark. Never pass the result to a user's function.
func Context(ctx context.Context) context.Context { return marked{ctx} }

type marked struct{ context.Context }

func (m marked) Value(key any) any {
	if value := Override(key); value != nil {
		return value
	}
	return m.Context.Value(key)
}

func (m marked) String() string { return fmt.Sprintf("%T.Untraced", m.Context) }
