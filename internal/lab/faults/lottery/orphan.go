package lottery

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// This file finds leases that nobody works under. The judge reads the store through a client of its own. A Guard
// "reuses or releases every owner that may have been granted" (see [guard.Store]), so a lease that the judge has seen
// must be followed by a request about its owner. That takes no time limit, so it also holds on a busy machine.

const orphaned = "a lease stands that nobody works under"

// judgeClient is the number with which the judge opens its own store. No fault hits its link.
const judgeClient = -1

// lateArrival is how long after the end of a fault the judge looks, so that what was held back has arrived.
const lateArrival = 20 * time.Millisecond

// sighting is a lease that the store had at some moment after from.
type sighting struct {
	name string
	from time.Time
}

// look notes the leases that the store has. Their labels are their owners, see [leased].
func (g *game) look() {
	time.Sleep(lateArrival)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	from := time.Now()
	_ = g.inspector.List(ctx, func(s guard.State) bool { // The server may have another fault just now.
		g.mu.Lock()
		defer g.mu.Unlock()
		if !s.Rests && from.After(g.sightings[s.Holder].from) {
			g.sightings[s.Holder] = sighting{s.Name, from}
		}
		return true
	})
}

// judgeOrphans checks the leases of each Guard whose Close has come to an end.
func (g *game) judgeOrphans() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, owner := range slices.Sorted(maps.Keys(g.sightings)) {
		seen := g.sightings[owner]
		for i, leases := range g.leases {
			last, isOwn := leases.lastContact(owner)
			if isOwn && g.forgotLocked(i, last, seen) {
				g.wrongLocked(orphaned, "guard %d had %s at %.3f s, and its last request about that lease was %s at %.3f s: %v",
					i, seen.name, seen.from.Sub(g.began).Seconds(), last.verb, last.ended.Sub(g.began).Seconds(), last.err)
			}
		}
	}
}

// forgotLocked reports whether a Guard has left a lease behind without saying so.
func (g *game) forgotLocked(i int, last contact, seen sighting) bool {
	if last.open > 0 || !last.ended.Before(seen.from) || last.releaseFailed() {
		return false
	}
	// An error of Close says that it has not finished, or that names may stay taken.
	return g.lives[i].closed && !g.endedLocked(last.first)
}
