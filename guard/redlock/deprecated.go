package redlock

import (
	"math"
	"time"
)

// fair reports whether a node that granted the lease came from a store's deprecated method Fair.
func (t *tally) fair() bool {
	return t.countIf(accepted, func(s *slot) bool { return s.fair }) > 0
}

// size is the value of guard.Lease.Nodes.
func (q *quorum) size() uint8 { return uint8(min(len(q.nodes), math.MaxUint8)) }

// RetryAfter hides the deprecated method of the embedded error. Nobody holds the lock after a split
// vote, so there is no lease to wait for.
func (*splitError) RetryAfter() time.Duration { return 0 }
