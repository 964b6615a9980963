// Package waiters lets a store tell the Guard that the lease which it has just released kept another process
// waiting. guard.Store.Release has no result for that.
//
// The Guard's listener travels in the context of the release, so it passes through layers and reaches each node of
// a Redlock. A store looks for it only if it has seen a waiter, which costs a free lock nothing.
package waiters

import "context"

// Listener belongs to one holder.
type Listener interface {
	// WaiterSeen is called at most once for each server that had the lease, from any goroutine.
	WaiterSeen()
}

// Key is the context key of a [Listener].
type Key struct{}

// Report tells the listener of ctx, if there is one, that another owner has queued behind the released lease.
func Report(ctx context.Context) {
	if l, ok := ctx.Value(Key{}).(Listener); ok {
		l.WaiterSeen()
	}
}
