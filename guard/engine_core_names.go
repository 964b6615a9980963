package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// This file has what a core remembers about a name beyond its queue: its shared holders, the floor of its tokens, and
// its streak of short calls.

// sharedName has what a queue would know about the holders of a name's permits. No queue tracks
// those, and the one through which they came may be gone.
type sharedName struct {
	holders int32
	refused int32 // It counts the calls that have ended with ErrHeld.
}

// addSharer is called when c's work begins. Guard.mu is held.
func (g *core) addSharer(c *call) {
	if c.guard.policy.permits == 0 {
		return
	}
	if g.shared == nil {
		g.shared = map[string]sharedName{}
	}
	name := g.shared[c.name]
	name.holders++
	g.shared[c.name] = name
	if c.observed != nil {
		c.observed.blocked = -name.refused // finishBlocking adds the count at the end.
	}
}

// removeSharer is called while Guard.mu is held.
func (g *core) removeSharer(c *call) {
	if c.guard.policy.permits == 0 {
		return
	}
	name := g.shared[c.name]
	name.holders--
	g.shared[c.name] = name
	if name.holders == 0 {
		delete(g.shared, c.name)
	}
}

// countRefused counts a call that has ended with ErrHeld against the shared holders in this process. It takes
// Guard.mu itself.
func (g *core) countRefused(c *call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if name, held := g.shared[c.name]; held {
		name.refused++
		g.shared[c.name] = name
	}
}

const (
	maxFloors  = 1024
	floorAhead = fence.Token(50 * 60 * 1e6) // µs; a store refuses an hour
)

// raiseFloor asks the next grant of name to be above what a database has seen. It takes Guard.mu itself.
func (g *core) raiseFloor(name string, err *fence.StaleError) {
	ahead := err.Seen - max(err.Presented, fence.Token(time.Now().UnixMicro())) // The tokens of etcd lag behind the clock.
	if ahead >= floorAhead {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.floors == nil || len(g.floors) >= maxFloors {
		g.floors = map[string]fence.Token{}
	}
	g.floors[name] = max(g.floors[name], err.Seen+1)
}

// reachFloor forgets the floor of name once a grant has reached it. Guard.mu is held.
func (g *core) reachFloor(name string, granted fence.Token) {
	if len(g.floors) > 0 && granted >= g.floors[name] {
		delete(g.floors, name)
	}
}

// streak counts the short calls for a name that no other process came between.
type streak struct {
	lastToken fence.Token // after the last one
	n         int
}

// countStreak returns how many short calls in a row there were for c's name, with c. Guard.mu is held.
func (g *core) countStreak(c *call) int {
	r := g.streaks[c.name]
	if r.lastToken == c.lease.Token { // The calls of one grant count once.
		return r.n
	}
	if r.lastToken != c.lease.Mark {
		r.n = 0
	}
	g.noteStreak(c.name, streak{c.lease.Token, r.n + 1})
	return r.n + 1
}

// noteStreak forgets another name if there are too many. Guard.mu is held.
func (g *core) noteStreak(name string, r streak) {
	for other := range g.streaks {
		if len(g.streaks) < maxKept {
			break
		}
		delete(g.streaks, other)
	}
	if g.streaks == nil {
		g.streaks = map[string]streak{}
	}
	g.streaks[name] = r
}
