package undo

import (
	"slices"
	"time"
)

// This file remembers the names that the Queue could not release, so that Close can report them.

// keptLeftovers is the length to which the list of leftovers is cut. That happens only when the list has grown to
// twice this length, so that it rarely has to be sorted.
const keptLeftovers = MaxPending

// leftover is a name that may stay taken until a time, because its release was dropped or rejected.
type leftover struct {
	name  string
	until time.Time
}

// Left returns the names that may still be taken although the Queue no longer releases them. After a very large
// outage it omits some, but never the one that may stay taken longest.
func (q *Queue) Left() (names []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for _, l := range q.left {
		if now.Before(l.until) {
			names = append(names, l.name)
		}
	}
	return names
}

// drop ends the attempts for e early. No release will stop a delayed acquisition or renewal of its owner now, and
// the store counts the TTL from the arrival of that request. Queue.mu is held.
func (q *Queue) drop(e entry) {
	lastArrival := e.Since.Add(q.config.LateFor)
	q.noteLeft(e.Name, lastArrival.Add(e.TTL))
}

// noteLeft records that name may stay taken until that time. Queue.mu is held.
func (q *Queue) noteLeft(name string, until time.Time) {
	q.left = append(q.left, leftover{name, until})
	if len(q.left) < 2*keptLeftovers || q.isClosed() { // After Close the releases that remain bound the list.
		return
	}
	// Forgetting the oldest instead would let many short leases hide a long one.
	slices.SortFunc(q.left, func(a, b leftover) int { return b.until.Compare(a.until) })
	q.left = slices.Delete(q.left, keptLeftovers, len(q.left))
}
