package lottery

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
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

// forgot reports whether the Guard has done nothing about the lease of an owner since it was seen at the store.
// It also returns the last request.
func (l *leases) forgot(owner string, seen sighting) (last contact, forgot bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.contacts[owner]
	if c == nil {
		return contact{}, false // It is the owner of another Guard.
	}
	if c.open > 0 || !c.ended.Before(seen.from) {
		return *c, false
	}
	known, wasGranted := l.of[owner]
	if isUnknownGrant := !wasGranted || seen.token > max(known.token, c.token); isUnknownGrant {
		return *c, true
	}
	// A Guard tries for one TTL to release a lease that it knows, and may spend that time behind another release.
	// The lease then ends by itself, which for a run of OncePer is at the end of the cool-down.
	return *c, !l.heldUp.After(c.ended)
}

// sighting is a lease that the store had at some moment after from.
type sighting struct {
	name  string
	token fence.Token
	from  time.Time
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
		if s.Places > 0 { // Its token is made up.
			s.Token = 0
		}
		if !s.Rests && from.After(g.sightings[s.Holder].from) {
			g.sightings[s.Holder] = sighting{s.Name, s.Token, from}
		}
		return true
	})
}

// judgeOrphans checks the leases of each Guard whose Close has returned nil.
func (g *game) judgeOrphans() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, owner := range slices.Sorted(maps.Keys(g.sightings)) {
		seen := g.sightings[owner]
		for i, leases := range g.leases {
			last, forgot := leases.forgot(owner, seen)
			if forgot && g.lives[i].closed && !g.forgetsLocked(last) {
				g.wrongLocked(orphaned, "guard %d had %s at %.3f s, and its last request about that lease was %s at %.3f s: %v",
					i, seen.name, seen.from.Sub(g.began).Seconds(), last.verb, last.ended.Sub(g.began).Seconds(), last.err)
			}
		}
	}
}

// forgetsLocked reports whether the store may have forgotten the last request about a lease. That is so after a loss of
// data, and for a release on PostgreSQL, which does not wait for the disk.
func (g *game) forgetsLocked(last contact) bool {
	crashedSince := slices.ContainsFunc(g.troubles, func(t *trouble) bool { return t.fault == Crash && !t.over(last.ended) })
	lostRelease := g.On == Postgres && last.verb == "Release" && crashedSince
	return lostRelease || g.endedLocked(last.first)
}
