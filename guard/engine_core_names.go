package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// This file has what a core remembers about a name beyond its queue: its shared holders, the lowest token for its next
// grant (its floor), and its streak of short calls, which decides whether its lease is kept.

// sharedName has what a queue would know about the holders of a name's permits. No queue tracks
// those, and the one through which they came may be gone.
type sharedName struct {
	holders int32
	refused int32 // It counts the calls that have ended with ErrHeld.
}

// addSharer counts c as a shared holder when its work begins, if it has a permit. Guard.mu is held.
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

// removeSharer reverses addSharer when c leaves. Guard.mu is held.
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

const (
	maxFloors  = 1024                       // Beyond this many names, all floors are forgotten.
	floorAhead = fence.Token(50 * 60 * 1e6) // These are 50 minutes in µs. A store refuses a floor an hour ahead.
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

// dropFloor forgets a floor that the store has refused. Guard.mu is held.
func (g *core) dropFloor(name string) { delete(g.floors, name) }

// streak counts the consecutive short calls for a name, with no holder in another process between them.
type streak struct {
	lastToken fence.Token // It is the token of the last call's lease.
	n         int
}

// countStreak adds c to the streak of its name, and returns the streak's length. Guard.mu is held.
func (g *core) countStreak(c *call) int {
	s := g.streaks[c.name]
	if s.lastToken == c.lease.Token { // The calls of one grant count once.
		return s.n
	}
	if s.lastToken != c.lease.Mark {
		s.n = 0
	}
	g.noteStreak(c.name, streak{c.lease.Token, s.n + 1})
	return s.n + 1
}

// noteStreak stores the streak of name, and forgets that of another name if there are too many. Guard.mu is held.
func (g *core) noteStreak(name string, s streak) {
	for other := range g.streaks {
		if len(g.streaks) < maxKept {
			break
		}
		delete(g.streaks, other)
	}
	if g.streaks == nil {
		g.streaks = map[string]streak{}
	}
	g.streaks[name] = s
}

// endStreak lets the count for name begin again. Guard.mu is held.
func (g *core) endStreak(name string) { delete(g.streaks, name) }
