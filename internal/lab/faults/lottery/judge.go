package lottery

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/client"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// What the documentation promises.
const (
	tryLimit     = time.Second      // for a call that does not wait
	downFor      = 30 * time.Second // for one without any limit, if the service does not answer
	delayLimit   = 5 * time.Second  // It replaces tryLimit once Redis has answered that it delays its grants.
	releaseLimit = 2 * time.Second  // ReleaseWithin, unless it was set
	silenceLimit = 2 * time.Second  // Close goes on releasing until the store has been silent for so long.
	releasePause = time.Second      // It lies between two attempts at a release in the background, at most.
	tripsLimit   = 10 * time.Second // Three round trips extend a limit up to this.
	stuck        = 3 * time.Second  // after which a call whose context ended counts as one that never returns
	again        = 6 * time.Second  // after trouble a request may still be on its way
	spare        = 12               // goroutines that a Guard and its store may keep
	crowd        = 64               // more of them, while a Redis server does not answer
)

var sentinels = map[string]error{
	"held": guard.ErrHeld, "lost": guard.ErrLost, "unavailable": guard.ErrUnavailable, "nested": guard.ErrNested,
	"closed": guard.ErrClosed, "unsupported": guard.ErrUnsupported, "invalid": guard.ErrInvalid,
}

// class is the sentinels that err matches.
func class(err error) string {
	var list []string
	for _, name := range []string{"held", "lost", "unavailable", "nested", "closed", "unsupported", "invalid"} {
		if errors.Is(err, sentinels[name]) && (name != "lost" || !errors.Is(err, errGroup)) {
			list = append(list, name)
		}
	}
	return strings.Join(list, " and ")
}

// judge checks when each call returned, and with what.
func (g *game) judge() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, v := range g.visits {
		switch {
		case g.outlivedLocked(v), g.isFinishing(v):
		case v.back.IsZero():
			g.wrongLocked("a call never returns", "%v", v)
		case v.panicked:
		case v.entered.IsZero():
			g.refusedLocked(v)
		default:
			g.workedLocked(v)
		}
	}
}

// refusedLocked is for a call that did not get the name.
func (g *game) refusedLocked(v *visit) {
	s, slack, waited := g.Guards[v.Guard], g.slack(v.asked), v.back.Sub(v.asked)
	limit, limited := g.patience(v)
	g.waitedLocked(v, waited)
	if v.err == nil && (v.Verb == Try || v.Verb == OncePer || v.Verb == Remember) {
		g.contentLocked(v)
		return
	}
	troubled := g.troubleLocked(v.asked.Add(-again), v.back) > 0 || s.odd()
	ctxEnded := !v.ended.IsZero()
	if g.On == Memory && errors.Is(v.err, errOver) {
		g.wrongLocked("a call waits for ever", "%v: %v", v, waited)
		return
	}
	switch class(v.err) {
	case "held":
		if !limited && s.MaxWaiters == 0 {
			g.wrongLocked("a call without a limit is told that the name is held", "%v: %v", v, v.err)
		}
	case "unavailable":
		told := strings.Contains(v.err.Error(), client.ErrHook.Error()) || g.Service.Grace && g.setBackLocked()
		forAnswer := limit
		if v.Verb == All && limited { // Its further names give the store no more time for any one answer.
			forAnswer = limit / time.Duration(2+v.More) * 2
		}
		if !told && !troubled && min(forAnswer, s.TTL) > slack {
			g.wrongLocked("unavailable though nothing was wrong", "%v: %v", v, v.err)
		}
		if panicked := strings.Contains(v.err.Error(), "panic:"); !limited && !panicked && v.Verb != All && !g.slowLocked() && v.back.Sub(g.aloneLocked(v)) > g.noticeLocked()+downFor+releaseLimit+slack {
			g.wrongLocked("a call hears of an outage after more than 30 s", "%v: after %v", v, waited)
		}
	case "":
		if !ctxEnded {
			g.wrongLocked("an error without a sentinel", "%v: %v", v, v.err)
		}
	case "lost", "held and lost", "lost and unavailable":
		if v.Verb != All && v.Verb != OncePer && v.Verb != Lead { // they may lose a lease before they run
			g.wrongLocked("a call is refused as "+class(v.err), "%v: %v", v, v.err)
		}
	default:
		g.wrongLocked("a call is refused as "+class(v.err), "%v: %v", v, v.err)
	}
	if own, _ := g.ownLimit(v); v.Verb != All && g.On == Memory && ctxEnded && waited < own && v.err != nil && !errors.Is(v.err, context.Cause(v.ctx)) {
		g.wrongLocked("an error does not tell that the context ended", "%v: %v", v, v.err)
	}
}

// waitedLocked checks for how long v waited.
func (g *game) waitedLocked(v *visit, waited time.Duration) {
	limit, limited := g.patience(v)
	slack := g.slack(v.asked)
	if isObserved(v.Guard) { // Its observer may be busy at the limit, and is then notified of the last holder.
		slack += observing
	}
	if v.Verb == All || v.Verb == OncePer { // it may have to give back what it got first
		slack += g.releases(v) + 3*observing
	}
	if v.Verb == OncePer { // It waits for the answer to a reservation that it has sent.
		slack += tryLimit
	}
	if limited && waited > limit+slack {
		g.wrongLocked("a call waits longer than it may", "%v: %v instead of %v", v, waited, limit)
	}
	if v.Verb == Lead && v.ended.IsZero() && v.err != nil && !strings.Contains(v.err.Error(), "panic") {
		g.wrongLocked("a call does not wait until it leads", "%v: %v", v, v.err)
	}
}

// workedLocked is for a call that got the name.
func (g *game) workedLocked(v *visit) {
	if g.waitsAgain(v) {
		return
	}
	s, slack, limit := g.Guards[v.Guard], g.slack(v.left), g.finishes(v)
	if took := v.back.Sub(v.left); took > limit+slack {
		g.wrongLocked("a release takes longer than it may", "%v: %v instead of %v", v, took, limit)
	}
	if v.lost != nil && !errors.Is(v.err, guard.ErrLost) {
		g.wrongLocked("a loss is not told", "%v: %v", v, v.err)
	}
	if v.result != nil && !errors.Is(v.err, v.result) {
		g.wrongLocked("an error of the work is gone", "%v: %v instead of %v", v, v.err, v.result)
	}
	if got := class(v.err); got != "" && got != "lost" {
		g.wrongLocked("a loss is told as "+got, "%v: %v", v, v.err)
	}
	if errors.Is(v.err, guard.ErrLost) && (errors.Is(v.err, context.Canceled) || errors.Is(v.err, context.DeadlineExceeded)) && v.ended.IsZero() {
		g.wrongLocked("a loss is told as the end of a context", "%v: %v", v, v.err)
	}
	var lost *guard.LostError
	if errors.Is(v.err, errGroup) || !errors.As(v.err, &lost) {
		return
	}
	if lost.Reason == guard.LostMaxHold {
		if held := v.left.Sub(v.since()); s.MaxHold == 0 || held+slack+observing < s.MaxHold {
			g.wrongLocked("MaxHold ends a hold early", "%v: after %v", v, held)
		}
		return
	}
	if v.lost != nil {
		g.reservedLocked(v)
	}
	until, ttl := v.left, s.lasts()
	if v.Verb == Remember { // It needs the lease until the value is stored.
		until = v.back
	}
	if lost.Reason == guard.LostNotStored {
		g.notStoredLocked(v)
		return
	}
	from := v.since().Add(-ttl)
	trouble := g.troubleLocked(from, until) + g.pausesLocked(v.Guard, from, until, ttl)
	if trouble+g.ground.paused(v.since())+scales[g.On].slack/2 < ttl/3 && !g.endedLocked(g.leased(v)) && !s.odd() {
		g.wrongLocked("a lease is lost though trouble was short", "%v: TTL %v, trouble of %v: %v", v, ttl, trouble, v.err)
	}
}

// notStoredLocked checks that Remember gave its value up only because the store was in trouble.
func (g *game) notStoredLocked(v *visit) {
	troubled := g.troubleLocked(v.left.Add(-again), v.back) > 0 || g.Guards[v.Guard].odd()
	if v.Verb != Remember || !troubled && g.Period > g.slack(v.left) {
		g.wrongLocked("a value is not stored though nothing was wrong", "%v: %v", v, v.err)
	}
}

// isFinishing reports whether v has not returned after its work, and still has time for that. On real servers a
// play ends before that time does.
func (g *game) isFinishing(v *visit) bool {
	return v.back.IsZero() && !v.left.IsZero() && time.Since(v.left) <= g.finishes(v)+g.slack(v.left)
}

// finishes is how long v may take to return after its work.
func (g *game) finishes(v *visit) time.Duration {
	release := g.releases(v)
	write := max(release, releaseLimit)
	switch {
	case v.Verb == OncePer:
		return g.savesOutcome(v, write) + release + observing
	case v.Verb == Remember && v.result == nil && v.ended.IsZero():
		return downFor
	case v.Verb == Remember && v.result == nil:
		return min(downFor, max(0, v.ended.Sub(v.left))+write)
	}
	return release
}

// savesOutcome returns how long OncePer may wait for the record of how v has ended.
func (g *game) savesOutcome(v *visit, usual time.Duration) time.Duration {
	leases := g.leases[v.Guard]
	at, recorded := leases.recorded(v.owner)
	if startWasSaved := recorded && at.Before(v.left); startWasSaved {
		return leases.extended(usual)
	}
	return max(usual, downFor)
}

// releases is how long v may take to give a name back.
func (g *game) releases(v *visit) time.Duration {
	if s := g.Guards[v.Guard]; !s.Behind || v.Places > 0 || v.Verb.one() {
		return cmp.Or(s.ReleaseWithin, releaseLimit)
	}
	return 0
}

// patience is how long a call may wait, and whether there is a limit at all.
func (g *game) patience(v *visit) (limit time.Duration, limited bool) {
	limit, limited = g.ownLimit(v)
	if !v.ended.IsZero() {
		limit, limited = min(limit, v.ended.Sub(v.asked)), true
	}
	return limit, limited
}

// ownLimit is patience without the end of the caller's context.
func (g *game) ownLimit(v *visit) (limit time.Duration, limited bool) {
	s := g.Guards[v.Guard]
	limit = forever
	for _, d := range []time.Duration{s.Wait, v.Wait} {
		if d > 0 {
			limit = min(limit, d)
		}
	}
	switch {
	case v.Verb == Lead:
		limit = forever
	case v.Verb == OncePer:
		// It waits for the store, and then for a proof of a run. An outage that begins meanwhile gets its own time.
		outage := min(max(downFor, cmp.Or(v.Wait, s.Wait)), century)
		limit = outage + downFor
		beginsOutage := func(t *trouble) bool {
			duringCall := t.from.After(v.asked) && t.from.Before(v.back)
			return duringCall && t.hits(v.Guard) && !voids[t.fault].keeps
		}
		if slices.ContainsFunc(g.troubles, beginsOutage) {
			limit += outage
		}
	case s.NoWait || v.Verb == Try:
		limit = tryLimit
		if g.leases[v.Guard].delayedBetween(v.asked, v.back) {
			limit = delayLimit
		}
	}
	waits := 2 + v.More // The limit of All applies to each name.
	if v.Verb == All && limit < forever/time.Duration(waits) {
		limit *= time.Duration(waits)
	}
	return limit, limit < forever
}

// troubleLocked is for how long something went wrong in a time, which is more than
// none if anything did.
func (g *game) troubleLocked(from, to time.Time) (sum time.Duration) {
	for _, t := range g.troubles {
		begin, end := t.from, t.to
		if end.IsZero() || end.After(to) {
			end = to
		}
		if begin.Before(from) {
			begin = from
		}
		if !voids[t.fault].keeps && !end.Before(begin) {
			sum += end.Sub(begin) + 1
		}
	}
	return sum
}

// slowLocked reports whether answers were late: "held" in between is news of the service,
// though a lease would be over before it arrived.
func (g *game) slowLocked() bool {
	return slices.ContainsFunc(g.troubles, func(t *trouble) bool { return t.fault == world.Latency })
}

// setBackLocked reports whether a server's clock was: until it has caught up, a server
// that was started before it cannot tell how long ago that was.
func (g *game) setBackLocked() bool {
	return slices.ContainsFunc(g.troubles, func(t *trouble) bool { return t.fault == world.ClockBack })
}

// aloneLocked is since when v had to ask a service that did not answer: until then
// somebody had the name, or v had no need to ask.
func (g *game) aloneLocked(v *visit) time.Time {
	since := v.asked
	later := func(t time.Time) {
		if t.After(since) {
			since = t
		}
	}
	for _, t := range g.troubles {
		if t.to.IsZero() || !t.to.Before(v.back) {
			later(t.from)
		}
	}
	for _, o := range g.visits {
		switch {
		case !o.meets(*v.Call) || o.left.IsZero() || o.back.After(v.back):
		case o.Guard == v.Guard && g.Guards[v.Guard].Keep > 0: // it may have to give the name back first
			later(o.back.Add(g.releases(o)))
		case o.Guard == v.Guard:
			later(o.back)
		default:
			later(o.left.Add(g.Guards[o.Guard].TTL))
		}
	}
	return since
}

// noticeLocked is how long it may take until a waiter asks again, and finds the service
// silent: in memory nobody has to ask before the lease of the holder may end.
func (g *game) noticeLocked() (longest time.Duration) {
	if g.On == Memory {
		for _, s := range g.Guards {
			longest = max(longest, s.TTL)
		}
	}
	return longest
}
