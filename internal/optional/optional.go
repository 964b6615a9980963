// Package optional has an interface for each optional method of a store, so that the compiler checks them. The comment of
// guard.Store has their contracts. A store asserts those that it has, and callers find them with guard.As.
package optional

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// All has every interface of this package. A wrapper that guard.As cannot look through asserts it, and so cannot lose a
// method of the stores behind it. For a store that lacks a method, it returns the result that is named there.
type All interface {
	Sharder
	LateGranter
	AgeTolerator
	SilenceAdviser
	RequestLimiter
	FailoverCounter
	Poller
	CommandTargeter
	BreakCommander
}

// Sharder identifies the server that has a name, or returns "".
type Sharder interface {
	Shard(name string) string
}

// LateGranter reports whether an unanswered Acquire of an owner may still arrive. Other stores count as false.
type LateGranter interface {
	MayGrantLate(owner string) bool
}

// AgeTolerator says by how much the age of a holder can be too high, or returns math.MaxInt64.
type AgeTolerator interface {
	AgeTolerance() time.Duration
}

// SilenceAdviser names the usual cause of an unanswered renewal, or returns "".
type SilenceAdviser interface {
	SilenceAdvice() string
}

// RequestLimiter is a store whose requests consist of many steps, each with its own time limit, as on a Redlock. Starting
// such a request again before the result has passed would only throw its progress away. Other stores count as 0.
type RequestLimiter interface {
	RequestLimit() time.Duration
}

// FailoverCounter says how often the store has moved to another primary. Other stores count as 0.
type FailoverCounter interface {
	Failovers() int
}

// Poller reports whether waiters are known to poll, and so are missing from the store's queue. Other stores count as false.
type Poller interface {
	Polls(ctx context.Context) bool
}

// CommandTargeter says how the holdfast command reaches the store, or returns an empty kind. The URLs are left out if they
// are secret or not enough to connect.
type CommandTargeter interface {
	CommandTarget() (kind string, urls, flags []string)
}

// DemoTarget is the kind of the store of "holdfast demo --serve". No command reaches it, and the lock page shows them as examples.
const DemoTarget = "demo"

// BreakCommander returns a command in the server's own language that takes a lock away, or "".
type BreakCommander interface {
	BreakCommand(name string, token fence.Token) string
}
