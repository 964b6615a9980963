package redisstore

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// DELEX (Redis 8.4) and DELIFEQ (Valkey 9.0) delete a key if its whole value matches.
var (
	delex          = releaseScript.Native("delex", 2)
	nativeCommands = map[string]*lane.Script{"delex": delex, "delifeq": releaseScript.Native("delifeq", 1)}
	nativeAnswers  = map[string]string{"1": "D", "0": "S"}
)

// native is what a store knows about the native release of one node.
type native struct {
	command *lane.Script // It is nil while releases use the script.
	worked  bool         // The command has ended a lease, so no proxy or hook is in its way.
	askAt   time.Time    // Without a command, the first release after this time asks the script for one.
}

// releasePlain ends a lease for which nobody waits. It answers as release.lua does.
func (e *engine) releasePlain(ctx context.Context, l *guard.Lease) (result, error) {
	node := e.lanes.Node(l.Name) // The name is the hash tag of its keys.
	known, _ := e.natives.Load(node)
	n, _ := known.(native)
	// Keep extends the trace, so l does not show the stored value. The script cannot see a proxy, so a
	// single release tries a new command, and leaves a long pause behind if that fails.
	if n.command == nil || l.Keep ||
		!n.worked && !e.natives.CompareAndSwap(node, known, native{askAt: time.Now().Add(time.Hour)}) {
		return e.releaseByScript(ctx, l, node, n.command == nil && time.Until(n.askAt) <= 0)
	}
	res, err := e.call(ctx, &e.access.release, l.Name, e.nativeReleaseRequest(l, n.command))
	switch {
	case err == nil && res.native && res.answer.kind == 'D':
		if !n.worked {
			e.natives.Store(node, native{command: n.command, worked: true})
		}
	case !n.worked && (err != nil || res.native): // An outage or a waiter may be the cause, rather than a proxy.
		e.natives.Store(node, native{askAt: time.Now().Add(time.Minute)})
	case err != nil || !res.native: // If it has worked before, the next release asks what has changed.
		e.natives.CompareAndDelete(node, known)
	}
	return res, err
}

// releaseByScript runs release.lua. If ask is set, it also learns which command the node offers.
func (e *engine) releaseByScript(ctx context.Context, l *guard.Lease, node string, ask bool) (result, error) {
	var asking native
	if ask {
		asking.askAt = time.Now().Add(time.Minute)
		e.natives.Store(node, asking)
	}
	res, err := e.call(ctx, &e.access.release, l.Name, e.releaseRequest(l, ask))
	if ask && nativeCommands[res.answer.value] != nil {
		e.natives.Store(node, native{command: nativeCommands[res.answer.value]})
	} else if ask && err != nil { // The node has not answered the question.
		e.natives.CompareAndDelete(node, asking)
	}
	return res, err
}
