// Package overlap lets a store offer the Guard a check for a second holder, when a release has not found its lease.
// Redis can see a holder that has left, which a guard.Inspector does not show.
//
// The Guard's listener travels in the context of the release, so it passes through layers, and the release's error
// stays a plain *guard.LostError.
package overlap

import (
	"context"
	"time"
)

// Check reports whether another holder got the name after the released lease and before t.
type Check func(ctx context.Context, t time.Time) (bool, error)

// Listener belongs to one holder.
type Listener interface {
	// CheckOffered may be called from any goroutine. The Guard runs the check only if its release was late or repeated.
	CheckOffered(check Check)
}

// Key is the context key of a [Listener].
type Key struct{}

// Offer gives check to the listener of ctx, if there is one.
func Offer(ctx context.Context, check Check) {
	if l, ok := ctx.Value(Key{}).(Listener); ok {
		l.CheckOffered(check)
	}
}
