package lottery

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// What the documentation says of Keep.
const (
	keptTTL   = 5 * time.Second        // a process that dies while it keeps a name blocks it no longer
	keptShort = 100 * time.Millisecond // after longer work it may block it for its TTL
)

// lasts is how long a lease lasts at least.
func (s Settings) lasts() time.Duration {
	if s.Keep > 0 {
		return min(s.TTL, keptTTL)
	}
	return s.TTL
}

// leased is when the lease of v was asked for, or renewed, at the earliest: a kept one is good
// for calls in the first third of its term, and one that was handed on may be older than its call.
func (g *game) leased(v *visit) time.Time {
	earliest := v.asked
	if s := g.Guards[v.Guard]; s.Keep > 0 {
		earliest = v.asked.Add(-s.lasts() / 3)
	}
	if sent := g.leases[v.Guard].get(v.owner).sent; !sent.IsZero() && sent.Before(earliest) {
		return sent
	}
	return earliest
}

// plain reports whether v holds its name while it works, and at no other time.
func (v *visit) plain() bool { return slices.Contains(plain, v.Verb) }

// freeLocked checks that v, which has just got its name, did not wait while nobody used it.
func (g *game) freeLocked(v *visit, name string) {
	if !v.plain() || g.hitLocked(v.Guard, v.asked) {
		return
	}
	now := time.Now()
	free, known := g.usedLocked(v, name, now)
	if free.Before(v.asked) {
		free = v.asked
	}
	if late := now.Sub(free); known && late > g.handsOver(v) {
		g.wrongLocked("a call waits for a name that nobody uses", "%v: for %v", v, late)
	}
}

// freshLocked checks that v works under a lease that is good for it: the store knows that its
// token may be used, and a kept lease is in the first third of its term.
func (g *game) freshLocked(v *visit, token fence.Token) {
	if !v.plain() {
		return
	}
	lease := g.leases[v.Guard].get(v.owner)
	if token >= lease.token+guard.TokensPerGrant {
		g.wrongLocked("a token is used that the store does not know of", "%v: %d, %d after the last one", v, token, token-lease.token)
	}
	if age := time.Since(lease.sent); v.kept && age > lease.ttl/3+g.slack(v.asked) {
		g.wrongLocked("a lease is kept for too long", "%v: its TTL is %v, and it was renewed %v ago", v, lease.ttl, age)
	}
}

// givesUpLocked checks that v, whose Guard had kept its name, did not come before a call of
// another one that has waited for it.
func (g *game) givesUpLocked(v *visit, name string) {
	if !v.kept || g.hitLocked(v.Guard, v.asked) {
		return
	}
	for _, o := range g.visits {
		waits := o.Guard != v.Guard && !g.Guards[o.Guard].NoWait && // else it has no place in the line
			o.wants(name) && o.plain() && o.entered.IsZero() && o.back.IsZero()
		if late := v.asked.Sub(o.asked); waits && late > g.handsOver(o) && !g.hitLocked(o.Guard, o.asked) {
			g.wrongLocked("a Guard keeps a name that another waits for", "%v, and %v has waited for %v", v, o, late)
		}
	}
}

// triedLocked checks that v, which does not wait, was not refused a name that nobody used.
func (g *game) triedLocked(v *visit) {
	if g.On != Memory || v.Verb != Try || g.hitLocked(v.Guard, v.asked) {
		return
	}
	for _, o := range g.visits {
		if o != v && o.meets(*v.Call) && !o.asked.After(v.back) && !o.back.Before(v.asked) {
			return
		}
	}
	free, known := g.usedLocked(v, names[v.Name], v.back)
	if late := v.asked.Sub(free); known && late > g.handsOver(v) {
		g.wrongLocked("a name that nobody uses is refused", "%v: after %v", v, late)
	}
}

// usedLocked is until when others than v may have had its name, of those who had asked for it by
// a time at which none of them was at work. Else it is not known.
func (g *game) usedLocked(v *visit, name string, by time.Time) (until time.Time, known bool) {
	for _, o := range g.visits {
		if o == v || !o.wants(name) || o.asked.After(by) {
			continue
		}
		on, hit := o.back.IsZero() || o.back.After(by), g.hitLocked(o.Guard, o.asked)
		died := g.lives[o.Guard].died
		if !o.plain() || on && (hit || !o.entered.IsZero()) || hit && !died.IsZero() {
			return until, false
		}
		end := o.back
		switch s := g.Guards[o.Guard]; {
		case hit:
			end = end.Add(g.blocks(o))
		case g.outlivedLocked(o):
			end = died.Add(s.TTL)
		case !died.IsZero() && s.Keep > 0:
			end = died.Add(keptTTL)
		}
		if !on && end.After(until) {
			until = end
		}
	}
	return until, true
}

// outlivedLocked reports whether the process of v died before v was back.
func (g *game) outlivedLocked(v *visit) bool {
	died := g.lives[v.Guard].died
	return !died.IsZero() && (v.back.IsZero() || !v.back.Before(died))
}

// blocks is how long the store may have the name of v after it, if no message arrives in time.
func (g *game) blocks(v *visit) time.Duration {
	if v.kept && v.left.Sub(v.entered) < keptShort {
		return 3 * keptTTL // one that is late may renew it again
	}
	return lateLimit + g.Guards[v.Guard].TTL*51/50
}

// hitLocked reports whether something went wrong for a Guard since a time, or a little before.
func (g *game) hitLocked(guard int, since time.Time) bool {
	return slices.ContainsFunc(g.troubles, func(t *trouble) bool {
		return t.fault != Dies && t.hits(guard) && !t.over(since.Add(-lateLimit))
	}) || g.Guards[guard].odd()
}

// handsOver is how long it takes at most until a name that nobody uses is there for v.
func (g *game) handsOver(v *visit) time.Duration {
	if g.On.real() { // it may have to connect first
		return time.Second + g.slack(v.asked)
	}
	if slices.ContainsFunc(g.troubles, func(t *trouble) bool { return !t.over(v.asked.Add(-lateLimit)) }) {
		return keptTTL // waiters that were cut off are called first
	}
	return 4*observing + g.slack(v.asked)
}
