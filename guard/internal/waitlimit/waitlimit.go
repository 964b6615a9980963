// Package waitlimit tells a store when the Guard's own limit ends a request. The deadline of the context does not say
// that, since it may be the caller's.
//
// The Guard reports an outage at that limit in any case, so a store may answer just before it with a more telling error.
// It must not do that before the caller's deadline, which can end during any healthy request.
package waitlimit

import (
	"context"
	"time"
)

type key struct{}

// With returns a context that carries limit. It passes through layers, and reaches each node of a Redlock.
func With(ctx context.Context, limit time.Time) context.Context {
	return context.WithValue(ctx, key{}, limit)
}

// From returns the limit of ctx, if it has one.
func From(ctx context.Context) (limit time.Time, ok bool) {
	limit, ok = ctx.Value(key{}).(time.Time)
	return limit, ok
}
