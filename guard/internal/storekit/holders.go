package storekit

import "github.com/holdfast-go/holdfast/guard"

// Holders is the sending side of [guard.HeldError.Holders].
type Holders chan guard.State

// NewHolders returns a channel that keeps the latest holder.
func NewHolders() Holders { return make(Holders, 1) }

// Report replaces a holder that the waiter has not read yet. It never blocks.
func (h Holders) Report(holder guard.State) {
	select {
	case <-h:
	default:
	}
	select {
	case h <- holder:
	default:
	}
}
