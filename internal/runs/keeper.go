package runs

import (
	"context"
	"strings"
)

// IsRecord reports whether a saved value is a record, without decoding it.
func IsRecord(value string) bool { return strings.HasPrefix(value, Prefix) }

type keeperKey struct{}

// AsKeeper returns a context under which guard.Save and guard.Delete may replace a record.
func AsKeeper(ctx context.Context) context.Context { return context.WithValue(ctx, keeperKey{}, true) }

// IsKeeper reports whether ctx comes from [AsKeeper].
func IsKeeper(ctx context.Context) bool { return ctx.Value(keeperKey{}) != nil }
