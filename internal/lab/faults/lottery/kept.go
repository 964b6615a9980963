package lottery

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// rests is for how long a job has run, at least: the rest is for clocks that differ.
func (g *game) rests(v *visit) time.Duration { return g.period(v.Call)/10*9 - scales[g.On].slack }

// tooSoonLocked reports whether v has begun within its cool-down after run. Its own period counts only from a recorded
// run, and only until a call with a shorter period has found the job due.
func (g *game) tooSoonLocked(run, v *visit) bool {
	gap := v.entered.Sub(run.asked)
	if gap >= g.rests(v) {
		return false
	}
	if _, recorded := g.leases[run.Guard].recorded(run.owner); !recorded && gap >= g.rests(run) {
		return false
	}
	return !slices.ContainsFunc(g.visits, func(other *visit) bool {
		isRival := other != run && other.Verb == OncePer && other.Name == v.Name
		return isRival && cmp.Or(other.back, v.entered).Sub(run.asked) >= g.rests(other)
	})
}

// keptLocked checks that there is a reason for v to run, which has just begun: nobody has
// run its job in this period, and no value is kept.
func (g *game) keptLocked(v *visit) {
	for _, o := range g.visits {
		if o == v || o.Verb != v.Verb || o.Name != v.Name || o.left.IsZero() || g.endedLocked(o.asked) {
			continue
		}
		switch {
		case v.Verb == OncePer && g.tooSoonLocked(o, v): // it is used up before the run begins
			g.wrongLocked("a job runs twice in its period", "%v, and %v after %v of %v", o, v, v.entered.Sub(o.asked), g.period(v.Call))
		case v.Verb == Remember && v.entered.Sub(o.left) < g.Period-scales[g.On].slack && o.stored():
			g.wrongLocked("a value is not kept", "%v, and %v after %v of %v", o, v, v.entered.Sub(o.left), g.Period)
		}
	}
}

// stored reports whether v has promised that its value is cached, which Remember does by returning
// no error.
func (v *visit) stored() bool { return !v.back.IsZero() && v.err == nil && !v.panicked }

// contentLocked is for a call that returned without an error, though it did not run.
func (g *game) contentLocked(v *visit) {
	switch v.Verb {
	case OncePer:
		if !slices.ContainsFunc(g.visits, func(run *visit) bool { return g.coversLocked(run, v) }) {
			g.wrongLocked("a job is left out", "%v, asked at %.3f s, and nobody else ran it", v, v.asked.Sub(g.began).Seconds())
		}
	case Remember:
		g.valueLocked(v)
	case Try:
		g.triedLocked(v)
	case Do, Acquire, Lead, All:
	}
}

// coversLocked reports whether run justifies that v skipped the job: its function began within the
// cool-down before v, or ran in a living process while v asked. Faults justify nothing.
func (g *game) coversLocked(run, v *visit) bool {
	if run.Verb != OncePer || run.Name != v.Name || run.entered.IsZero() {
		return false
	}
	slack, died := g.slack(run.asked), g.lives[run.Guard].died
	if run.entered.After(v.back.Add(slack)) || !died.IsZero() && died.Before(run.entered) {
		return false
	}
	asked := v.asked.Add(-slack)
	running := (run.left.IsZero() || run.left.After(asked)) && (died.IsZero() || died.After(asked))
	// The store's clock measures the cool-down, so setting it back makes that longer.
	return running || asked.Sub(run.entered) < g.period(v.Call)/10*9+lateCoolDown[g.On] || g.setBackLocked()
}

// reservedLocked checks that v, whose work was cancelled by a loss, was not a job within its
// cool-down. The store has confirmed the name for that long, whatever happens to the network.
func (g *game) reservedLocked(v *visit) {
	if v.Verb == OncePer && v.left.Before(guard.Until(v.asked, g.rests(v))) && !g.endedLocked(v.asked) {
		g.wrongLocked("a job is cancelled within its cool-down", "%v: after %v of %v: %v", v, v.left.Sub(v.asked), g.period(v.Call), v.lost)
	}
}

// valueLocked checks the value that v was given: somebody made it, without an error and not
// long ago.
func (g *game) valueLocked(v *visit) {
	if v.value < 1 || v.value > len(g.made) {
		g.wrongLocked("a value comes from nowhere", "%v: %d", v, v.value)
		return
	}
	o := g.made[v.value-1]
	limit := g.Period + lateCoolDown[g.On] + scales[g.On].slack
	if g.troubleLocked(o.left.Add(-again), v.back) > 0 {
		limit += lateLimit
	}
	switch {
	case o.Verb != Remember || o.Name != v.Name || o.left.IsZero():
		g.wrongLocked("a value comes from elsewhere", "%v: that of %v", v, o)
	case o.result != nil && !errors.Is(o.result, guard.ErrLost):
		g.wrongLocked("a value is kept after an error", "%v: that of %v", v, o)
	case v.asked.Sub(o.left) > limit && !g.setBackLocked():
		g.wrongLocked("a value is kept too long", "%v: that of %v after %v of %v", v, o, v.asked.Sub(o.left), g.Period)
	}
}
