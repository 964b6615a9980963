package lottery

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// void is what a fault takes from the promises to leases that stood when it came.
type void struct {
	ends  bool // they may end before their holders know
	lasts bool // names may stay taken longer than the TTL
	keeps bool // none is lost and none refused, however long it lasts
}

// voids are the faults that take something. All else that goes wrong may refuse
// names, and end leases if it lasts for a third of their TTL.
var voids = map[world.Fault]void{
	world.RestartLoses: {ends: true}, // with RestartGrace nobody else gets the names
	world.ClockForward: {ends: true},
	world.ClockBack:    {lasts: true, keeps: true},
	world.ScriptFlush:  {keeps: true},
	world.Unsubscribe:  {keeps: true},
	world.Migrate:      {keeps: true},
	DeadWaiters:        {keeps: true},
	OldSnapshot:        {keeps: true},
	Migration:          {keeps: true},
}

// lateCoolDown is how late a process that did not see a cool-down begin may see it end.
//
// Source: guard/kubestore/doc.go, "Clocks".
var lateCoolDown = map[Ground]time.Duration{Kubernetes: 2 * time.Second}

// Faults that only a lottery has.
const (
	LayerPanics world.Fault = "a layer panics once"
	DeadWaiters world.Fault = "2000 waiters die"
	Dies        world.Fault = "a process dies"

	LateConnection    world.Fault = "one connection is delayed"
	DroppedConnection world.Fault = "one connection is silent, and then reset"
	ClosedConnection  world.Fault = "one connection is closed, and its request arrives late"

	Crash       world.Fault = "a process of the server is killed, and it restarts"
	Terminated  world.Fault = "pg_terminate_backend"
	Killed      world.Fault = "KILL CONNECTION"
	OldSnapshot world.Fault = "a transaction stays open"
	Migration   world.Fault = "the schema is run again"
	SessionEnds world.Fault = "a client is frozen beyond its session"
)

// stalls are the faults of single connections.
var stalls = []world.Fault{LateConnection, DroppedConnection, ClosedConnection}

// endedLocked reports whether the service may have ended a lease that was asked for
// at a moment.
func (g *game) endedLocked(asked time.Time) bool {
	return slices.ContainsFunc(g.troubles, func(t *trouble) bool { return voids[t.fault].ends && !t.over(asked) })
}

// voidLocked reports whether another may have got the name of such a lease before
// its holder knew.
func (g *game) voidLocked(asked time.Time) bool {
	return slices.ContainsFunc(g.troubles, func(t *trouble) bool {
		return voids[t.fault].ends && !t.over(asked) && !(g.Service.Grace && t.fault == world.RestartLoses)
	})
}

// disorderedLocked reports whether a token may be lower than one before it: only the
// clock keeps them in order when the data are lost.
func (g *game) disorderedLocked() bool {
	happened := map[world.Fault]bool{}
	for _, t := range g.troubles {
		happened[t.fault] = true
	}
	return happened[world.RestartLoses] && happened[world.ClockBack]
}
