package lockpage

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// grant is what is known of a holder.
type grant struct {
	by      string // its label, "" if unknown
	here    bool   // it is a call of this process
	since   time.Time
	atLeast bool      // The store does not say when the work began, so since is when the page first saw it.
	seen    time.Time // The store last named it then.
	last    time.Time // when its lease was renewed last, zero if that was not seen
	until   time.Time // when its lease ends if it is not renewed
	silent  bool      // a renewal is overdue
	trace   string
	token   fence.Token
	rests   bool // nobody holds the lock, but it stays taken
	cached  bool // it stays taken for a cached result
	foreign bool // another program's value
}

// heldFor returns how long the holder has had the lock at least.
func (g *grant) heldFor(now time.Time) time.Duration {
	if !g.isWork() || g.since.IsZero() {
		return 0
	}
	return max(0, now.Sub(g.since))
}

// isWork reports whether g is the hold of a call, rather than nil, a cool-down or another program's value.
func (g *grant) isWork() bool { return g != nil && !g.rests && !g.foreign }

// isDated reports whether heldFor is the whole age.
func (g *grant) isDated() bool { return !g.since.IsZero() && !g.atLeast }

// length is heldFor in words.
func (g *grant) length(now time.Time) string {
	if g.atLeast {
		return "at least " + brief(g.heldFor(now))
	}
	return brief(g.heldFor(now))
}

// grant returns the grant of a call of this process.
func (c *call) grant() *grant {
	return &grant{here: true, since: c.granted, last: c.renewed, until: c.until, trace: traceID(c.trace), token: c.token}
}

// hasExpired reports whether the lease is over unless it was renewed after the store's answer.
func (h *holder) hasExpired(now time.Time) bool {
	return h.RetryIn > 0 && now.After(h.seen.Add(h.RetryIn+slack))
}

// grant returns what is known of a holder elsewhere at a time.
func (h *holder) grant(now time.Time) *grant {
	g := &grant{
		by: h.Holder, seen: h.seen, until: h.seen.Add(h.RetryIn), trace: traceID(h.Trace), token: h.Token,
		rests: h.Rests, cached: h.cached, foreign: h.Foreign,
	}
	switch age, known := h.HeldFor(); {
	case known && !h.Kept: // The token of a kept lease may be that of earlier work.
		g.since = h.seen.Add(-age)
	case h.Token != 0: // Without a token, two holds of one process look the same.
		g.since, g.atLeast = h.first, true
	}
	if g.since.After(now) {
		g.since = now
	}
	if !h.Rests && now.Sub(h.seen) > recent { // it may have been renewed since
		g.until = time.Time{}
		return g
	}
	left := g.until.Sub(now)
	if h.renews {
		g.last = now.Add(left - h.most)
	}
	g.silent = h.again && left < h.most/2 // a live holder renews when a third is over
	return g
}

// holding is who has a lock.
type holding struct {
	holders   []*grant // the oldest first
	doubt     doubt    // It says why holders is only what was last seen.
	mayBeMore bool     // The lock is shared, and the page may not know all its holders.
}

// holder returns the newest holder, or nil. Nobody has got the lock since that one.
func (h *holding) holder() *grant {
	if len(h.holders) == 0 {
		return nil
	}
	return h.holders[len(h.holders)-1]
}

// holdingOf combines the calls that hold l, what waiting calls were told, and what the store has answered
// the page. r.mu is held if l is in the record.
func (r *record) holdingOf(l *lock, now time.Time, v *survey) (h holding) {
	isShared, isWanted := false, false
	for _, c := range l.calls {
		isShared = isShared || c.shares
		isWanted = isWanted || c.told && c.granted.IsZero()
		if c.holds() {
			h.holders = append(h.holders, c.grant())
		}
	}
	here := len(h.holders)
	if here > 0 && !isShared {
		h.holders = h.holders[here-1:] // In a handoff, the next call can begin before the last one has reported its end.
		return h
	}
	a := v.answer(l.name)
	h.doubt = v.aboutHolder(l.name)
	h.mayBeMore = (isShared || a.isShared()) && v.aboutQueue(l.name) != ""
	isOutdated := a.at.IsZero() || r.age(a.at) < l.released
	elsewhere := a.holders
	switch {
	case a.isShared() && h.doubt == "":
		elsewhere = l.withoutOwn(a)
	case here > 0:
		elsewhere, h.doubt = nil, ""
	case l.elsewhere != nil && (isOutdated || l.elsewhere.seen.After(a.at)):
		elsewhere = []*holder{l.elsewhere}
		if isWanted && v.service.failed == 0 { // The waiting call is told of each new holder.
			h.doubt = ""
		}
	case isOutdated:
		elsewhere = nil
	}
	for _, other := range elsewhere {
		// A lease that the store has shown recently, or that still keeps a call waiting, has been renewed.
		isRenewed := isWanted || h.doubt == "" && !other.Rests
		mayStand := isRenewed || !other.hasExpired(now)
		if mayStand && !r.isLeftover(other, l) {
			h.holders = append(h.holders, other.grant(now))
		}
	}
	slices.SortStableFunc(h.holders, func(a, b *grant) int { return a.since.Compare(b.since) })
	return h
}

// isLeftover reports whether h is the lease of a call of this process that is over: one that the Guard keeps, or
// whose release was still on its way.
func (r *record) isLeftover(h *holder, l *lock) bool {
	if l.released == 0 || h.Rests || h.Holder != r.self {
		return false
	}
	sinceRelease := r.age(h.seen) - l.released
	if h.Kept {
		return sinceRelease < guard.KeptTTL
	}
	age, isDated := h.HeldFor()
	beganLater := isDated && age < sinceRelease // A replica with the same label has taken it.
	return sinceRelease < cleanUp && !beganLater
}

// cleanUp is how long a Guard may take in the background to release a lease or to leave a queue.
const cleanUp = time.Second

// withoutOwn returns the shared holders of an answer, less the permits of this process, which its calls know
// better. Replicas may have the same label, so it leaves out one for each call.
func (l *lock) withoutOwn(a answer) []*holder {
	own := map[string]int{}
	for _, c := range l.calls {
		if !c.granted.IsZero() {
			own[c.label]++
		}
	}
	var others []*holder
	for _, h := range a.holders {
		if own[h.Holder] > 0 {
			own[h.Holder]--
			continue
		}
		others = append(others, h)
	}
	return others
}

// traceID returns the second part of a W3C traceparent, "" if it has none. Other processes may
// send anything.
func traceID(traceparent string) string {
	if len(traceparent) < 35 || traceparent[2] != '-' {
		return ""
	}
	id := traceparent[3:35]
	if strings.Trim(id, "0123456789abcdef") != "" {
		return ""
	}
	return id
}
