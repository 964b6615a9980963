package ticket

import "sync"

// wakes is the set of channels on which waiters of a Redlock are notified.
//
// A Guard has to recognize these waiters, because Remember has to poll beside the notifications to see a
// short result. It goes by the channel, since a wrapper may hide the store and a layer may copy the refusal.
var wakes sync.Map

// NewWake returns the HeldError.Wake for a waiter of a Redlock. It has room for one notification.
// Call [DropWake] when the waiter has left the queue.
func NewWake() chan struct{} {
	wake := make(chan struct{}, 1)
	wakes.Store((<-chan struct{})(wake), struct{}{})
	return wake
}

// DropWake forgets a channel of [NewWake].
func DropWake(wake <-chan struct{}) { wakes.Delete(wake) }

// IsWake reports whether wake belongs to a waiter in the queue of a Redlock.
func IsWake(wake <-chan struct{}) bool {
	_, found := wakes.Load(wake)
	return found
}
