package guard

import (
	"sync"
	"time"
)

// addressWithin is how long an error waits for [Checker.Address], which usually returns at once.
const addressWithin = 100 * time.Millisecond

// serverOf returns the server that an error about name should mention, or "". It asks the store each time,
// because a client can move to another server.
func (g *core) serverOf(name string) string {
	if shard := g.evidence.partOf(name).shard; shard != "" {
		return shard
	}
	return g.addresses.current()
}

// addressSource calls [Checker.Address] with a time limit. A client may hold a mutex while it connects, and
// errors are made while Guard.mu is held.
type addressSource struct {
	checker Checker // It is nil unless the store is a Checker.

	mu      sync.Mutex
	overdue <-chan string // It will receive the answer to a call that has exceeded the limit.
}

// current returns "" if the store does not answer in time, and until that call has returned.
func (a *addressSource) current() string {
	if a.checker == nil {
		return ""
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.overdue != nil && len(a.overdue) == 0 {
		return ""
	}
	a.overdue = nil

	answer := make(chan string, 1)
	go func() {
		var address string
		contain("the store's Address", func() { address = a.checker.Address() })
		answer <- address
	}()
	select {
	case address := <-answer:
		return address
	case <-time.After(addressWithin):
		a.overdue = answer
		return ""
	}
}
