package redlock

import (
	"context"
	"slices"
	"time"
)

// This file is about a tie: rivals that do not queue have split the nodes that answer, and only a node that is down
// could give one of them a majority. They give up their rounds, and let the first node in the list decide.

const (
	// maxTies is how many rounds of a caller give up on late nodes. Each leaves two requests with a node that may
	// only be slow, which must stay below silentOwes.
	maxTies = 7

	// tiePause follows each tie, so that a caller does not use them up before a rival has ended its first.
	tiePause = 40 * time.Millisecond

	// maxYields limits the rounds that a caller leaves to a rival. On a busy name the first node always has a new holder.
	maxYields = 6
)

// contest is what the rounds of a caller that does not wait pass on to each other.
type contest struct {
	splits, ties int
	trip         time.Duration // A majority has last taken this long to answer.
}

// collectAsRival is [tally.collect] for a caller that does not wait. Once a majority has answered, it leaves out the
// nodes that are unusually late, unless another round would need them too.
func (r *round) collectAsRival(ctx context.Context, settled func() bool) error {
	asked := time.Now()
	if err := r.collect(ctx, func() bool { return settled() || r.majorityHasAnswered() }); err != nil {
		return err
	}
	r.contest.trip = time.Since(asked)
	if err := r.collectPrompt(ctx, asked, r.quorum.rivalPatience, func() bool { return settled() || r.needsLateNodes() }); err != nil {
		return err
	}
	err := r.collect(ctx, func() bool { return settled() || !r.needsLateNodes() })
	if !settled() {
		r.contest.ties++
		r.pause = tiePause
	}
	return err
}

// needsLateNodes reports whether the nodes that have answered cannot make a majority, even if all rivals give up. The
// last rounds do not count on that, or a slow node would make a free name seem held.
func (r *round) needsLateNodes() bool {
	obtainable := r.count(accepted)
	if r.contest.ties < maxTies {
		obtainable += r.countIf(refused, r.quorum.mayBeRival)
	}
	return obtainable < r.quorum.need
}

// mayBeRival reports whether a node has refused for a round that may yet be undone. An older lease belongs to a
// holder, or is a leftover.
func (q *quorum) mayBeRival(s *slot) bool {
	age, known := s.held.HeldFor()
	return known && !s.held.Rests && age < max(lingerFor, 2*q.usualPatience())
}

// rivalPatience returns how long a caller that does not wait gives n. A node that has never answered gets as long as
// the others, so that a process that has just started ends a tie as soon as its rivals.
func (q *quorum) rivalPatience(n *node) time.Duration {
	return min(n.worthWaiting(), q.usualPatience())
}

// usualPatience returns how long an answer of the farthest node may take that is not unusually late.
func (q *quorum) usualPatience() time.Duration {
	patience := silentAfter
	for _, n := range q.nodes {
		if !n.overdue.Load() {
			patience = max(patience, 4*n.roundTrip())
		}
	}
	return patience
}

// breaksTie reports whether the round follows a split while a node is down.
func (r *round) breaksTie() bool {
	isDown := func(n *node) bool {
		_, answers := n.patience()
		return !answers || n.overdue.Load()
	}
	return r.contest.splits > 0 && slices.ContainsFunc(r.quorum.nodes, isDown)
}

// headStart returns how much longer the rival that has the node of s may need to reach the others. That takes it two round
// trips from its grant. A longer wait could outlast short work, and the caller would run after the rival.
func (r *round) headStart(s *slot) time.Duration {
	if r.contest.splits > maxYields || !r.quorum.mayBeRival(s) {
		return 0
	}
	age, _ := s.held.HeldFor()
	return max(2*r.contest.trip-age, 0)
}
