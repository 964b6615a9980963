package redlock

import (
	"slices"
	"time"
)

// This file dates a waiter's arrival by the nodes' clocks, so that the clock of its own machine does not matter.

// reading is what a clock shows now. An answer tells that only to within its round trip.
type reading struct{ earliest, latest time.Time }

// clock returns the time that a majority of the nodes has reached. It leaves out those that are failing, so
// that a process agrees with one that has never heard them.
func (q *quorum) clock() reading {
	var least, most []time.Duration
	for _, n := range q.nodes {
		if n.serving.Load() {
			least = append(least, time.Duration(n.leastAhead.Load()))
			most = append(most, time.Duration(n.ahead.Load()))
		}
	}
	now := time.Now().Round(0) // The offsets are from the wall clock.
	if len(least) == 0 {
		return reading{now, now}
	}
	slices.Sort(least)
	slices.Sort(most)
	i := max(0, len(least)-q.need)
	return reading{now.Add(least[i]), now.Add(most[i])}
}

// arrival is when a waiter first queued. The zero value has not queued yet.
type arrival struct {
	local time.Time
	nodes reading
}

// clockSlack keeps the drift of a long wait, and the differences of synchronized clocks, from changing the order.
const clockSlack = 100 * time.Millisecond

// by returns the time of arrival, given what the nodes' clock shows now. That is the earliest possible time, so
// a slow request costs no position.
//
// The result changes only if the clock has jumped, because it was set or other nodes make the majority now.
// All waiters then move by the same amount, and newcomers still queue behind them.
func (a *arrival) by(now reading) time.Time {
	if a.local.IsZero() {
		a.local, a.nodes = time.Now(), now
	}
	waited := time.Since(a.local)
	then := reading{now.earliest.Add(-waited), now.latest.Add(-waited)}
	jumpedForward := then.earliest.Sub(a.nodes.latest) > clockSlack
	jumpedBack := a.nodes.earliest.Sub(then.latest) > clockSlack
	if jumpedForward || jumpedBack {
		a.nodes = then
	}
	return a.nodes.earliest
}
