package compat_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// Time passes in three sizes, chosen so that no step falls on the very end of a lease or a turn.
const (
	tick  = time.Millisecond       // It precedes each request.
	pause = 400 * time.Millisecond // It ends a turn and the shortest leases.
	jump  = 2 * time.Minute
)

var lengths = []time.Duration{pause / 2, time.Minute, time.Minute, 3 * time.Minute, 3 * time.Minute, 5 * time.Minute}

type step struct {
	guard.Request
	verb   string
	after  time.Duration
	length time.Duration // It is the TTL of a renewal, the cool-down, or the life of a saved value.
	value  string
	count  int64
	old    bool // The lease was broken before the last jump.
}

// generator chooses steps that the contract of a store allows, by what the state machine has answered.
type generator struct {
	*rand.Rand
	model          *player
	permits        []int
	owners         []guard.Request // They have not been released.
	abandoned      []guard.Request // Their late requests must still be refused.
	broken         map[string]time.Time
	serial, pauses int
}

func oneOf[T any](g *generator, all ...T) (one T) {
	if len(all) > 0 {
		one = all[g.IntN(len(all))]
	}
	return one
}

func (g *generator) next() step {
	for {
		s := step{
			Request: oneOf(g, g.owners...), after: tick, length: oneOf(g, lengths...),
			value: oneOf(g, "", `"a|b"`, `"é"`), count: g.Int64N(3),
			verb: oneOf(g, "acquire", "acquire", "acquire", "repeat", "repeat", "repeat", "late", "renew", "renew", "renew",
				"release", "release", "release", "abandon", "break", "save", "save", "save", "load", "list", "pause", "jump"),
		}
		if g.complete(&s) {
			return s
		}
	}
}

// complete fills in s, and reports whether it is possible now.
func (g *generator) complete(s *step) bool {
	_, granted := g.model.leases[s.Label]
	switch s.verb {
	case "acquire":
		s.Request = g.newcomer()
	case "repeat":
		if !slices.ContainsFunc(slices.Concat(g.model.holders, g.model.queue), func(h guard.State) bool { return h.Holder == s.Label }) {
			s.verb = "return" // The waiter has missed its turn.
			return s.Owner != "" && !granted
		}
	case "late":
		s.Request = oneOf(g, g.abandoned...)
		return s.Owner != ""
	case "renew", "save":
		at, broken := g.broken[s.Label]
		s.old = broken && time.Since(at) >= jump
		return granted
	case "release":
		if s.Places > 0 || g.IntN(2) == 0 {
			s.length, s.value = 0, ""
		}
		return granted && g.remove(s.Request)
	case "abandon":
		g.abandoned = append(g.abandoned, s.Request)
		return g.remove(s.Request)
	case "break":
		s.Request = guard.Request{Label: oneOf(g, "nobody", labelOf(oneOf(g, g.model.holders...)))}
		g.broken[s.Label] = time.Now()
	case "pause": // A real waiter asks again within a second.
		s.after = pause
		g.pauses++
		return g.pauses == 2 || g.pauses == 4
	case "jump":
		s.after, g.abandoned = jump, nil
		return len(g.model.queue) == 0
	}
	return true
}

func (g *generator) newcomer() guard.Request {
	g.serial++
	r := guard.Request{
		Name: g.model.name, Owner: fmt.Sprintf("%022d", g.Uint64()), Label: fmt.Sprint("o", g.serial), Trace: fmt.Sprint("t", g.serial),
		TTL: oneOf(g, lengths...), Queue: g.IntN(2) == 0 && len(g.model.queue) < 3, Places: oneOf(g, g.permits...),
	}
	if r.Places == 0 && g.IntN(4) == 0 {
		r.Floor = fence.Token(time.Now().Add(oneOf(g, -time.Hour, 5*time.Second, 10*time.Second, 24*time.Hour)).UnixMicro())
	}
	g.owners = append(g.owners, r)
	return r
}

func (g *generator) remove(r guard.Request) bool {
	g.owners = slices.DeleteFunc(g.owners, func(o guard.Request) bool { return o == r })
	return r.Owner != ""
}

// observe drops an owner that neither holds the name nor waits for it, so that most steps concern the others.
func (g *generator) observe(s step, a answer) {
	if a["outcome"] == "invalid" || a["queued"] == "false" || a["outcome"] == "lost" && g.IntN(2) == 0 {
		g.remove(s.Request)
	}
}

// title is the verb, with a suffix for the variants that the known differences distinguish.
func (s step) title() string {
	switch {
	case s.old:
		return s.verb + "-old"
	case s.Places > 0 && !slices.Contains([]string{"load", "list", "pause", "jump"}, s.verb):
		return s.verb + "-shared"
	case s.verb == "release" && s.value != "":
		return "release-value"
	}
	return s.verb
}
