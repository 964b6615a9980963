package redlock

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// This file combines the optional methods of the nodes into those of the quorum.

var _ optional.All = (*quorum)(nil)

// Shard returns "", since a name is on all nodes.
func (*quorum) Shard(string) string { return "" }

// BreakCommand returns "", since no command of one node takes a lock away.
func (*quorum) BreakCommand(string, fence.Token) string { return "" }

// SilenceAdvice returns that of the first node that has one.
func (q *quorum) SilenceAdvice() string {
	for _, n := range q.nodes {
		store, ok := guard.As[optional.SilenceAdviser](n.Store)
		if ok && store.SilenceAdvice() != "" {
			return store.SilenceAdvice()
		}
	}
	return ""
}

// Failovers returns the sum of those of the nodes, see [guard.Store].
func (q *quorum) Failovers() (sum int) {
	for _, n := range q.nodes {
		if store, ok := guard.As[optional.FailoverCounter](n.Store); ok {
			sum += store.Failovers()
		}
	}
	return sum
}

// Polls reports whether too few nodes let a waiter queue, see [guard.Store].
func (q *quorum) Polls(ctx context.Context) bool {
	if slices.ContainsFunc(q.nodes, func(n *node) bool { return n.notifier == nil }) {
		return true
	}
	var refusing atomic.Int64
	var asked sync.WaitGroup
	for _, n := range q.nodes {
		asked.Go(func() {
			defer storekit.Recover(panicked, new(error))
			if store, ok := guard.As[optional.Poller](n.Store); ok && store.Polls(ctx) {
				refusing.Add(1)
			}
		})
	}
	asked.Wait()
	return len(q.nodes)-int(refusing.Load()) < q.need
}

// mostRounds is how often the slowest request asks the nodes: a holder's Load that repairs and seals the value.
const mostRounds = 7

// RequestLimit tells package guard how long a request can take while a majority answers within the node limit.
func (q *quorum) RequestLimit() time.Duration { return mostRounds * q.limitFor(guard.MaxTTL) }

// MayGrantLate reports whether late requests for owner could get a majority, see [guard.Store].
func (q *quorum) MayGrantLate(owner string) bool {
	expecting := 0
	for _, n := range q.nodes {
		store, ok := guard.As[optional.LateGranter](n.Store)
		if ok && store.MayGrantLate(owner) {
			expecting++
		}
	}
	return expecting >= q.need
}

// AgeTolerance returns the highest tolerance of the nodes, see [guard.Store]. It is unlimited if one states none.
func (q *quorum) AgeTolerance() (tolerance time.Duration) {
	for _, n := range q.nodes {
		store, ok := guard.As[optional.AgeTolerator](n.Store)
		if !ok {
			return math.MaxInt64
		}
		tolerance = max(tolerance, store.AgeTolerance())
	}
	return tolerance
}

// CommandTarget tells package lockpage how the holdfast command reaches these locks. The kind is
// empty if it cannot: the command only builds a Redlock of Redis servers with a common prefix.
func (q *quorum) CommandTarget() (kind string, urls, flags []string) {
	for i, n := range q.nodes {
		target, ok := guard.As[optional.CommandTargeter](n.Store)
		if !ok {
			return "", nil, nil
		}
		nodeKind, nodeURLs, nodeFlags := target.CommandTarget()
		if nodeKind != "Redis" || i > 0 && !slices.Equal(flags, nodeFlags) {
			return "", nil, nil
		}
		urls, flags = append(urls, nodeURLs...), nodeFlags
	}
	if len(urls) != len(q.nodes) { // Some of the servers would form a different quorum.
		urls = nil
	}
	return "Redlock", urls, flags
}
