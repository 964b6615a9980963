package lockpage

import (
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// snapshot is all that a page is made of. It shares nothing that changes with the record.
type snapshot struct {
	now     time.Time
	start   time.Time // of the record
	self    string    // what others call this process
	locks   []seen    // longest wait first, at most maxRows
	known   int       // how many there are
	waiting int       // calls, on all locks
	longest time.Duration
	held    int           // locks, also those that are not among the rows
	oldest  time.Duration // of these holds
	undated bool          // the age of one of them is unknown
	all     lane
	losses  []loss // newest first
	classes []class
	service service
	jobs    jobSelection
	used    bool    // a lock was, at any time
	leases  []lease // of this process, if the service does not answer; the next to end first
	one     *seen   // the lock that was asked for by its name
	hidden  bool    // names are not the real ones
	target  target
}

// lease is when work of this process is told to stop.
type lease struct {
	name  string
	until time.Time
}

// class is how the calls of a class went in the last 5 minutes.
type class struct {
	label string
	minute
}

// seen is a lock in a snapshot.
type seen struct {
	name, class string
	unknown     bool // the name is only that of a link, which anybody can write

	lane    lane
	holder  *grant // nil if nobody is known to hold it
	waits   []wait // of this process, longest first, at most maxBars
	waiting int
	wanted  time.Duration // how long somebody has waited without a break
	blocked int           // locks that the waiting calls hold meanwhile
	behind  string        // the lock for which its holder waits
	longest time.Duration // wait in the last 5 minutes, the calls that wait now included
	each    time.Duration // how long a hold takes, 0 if the lock does not change hands quickly
	usual   time.Duration // median hold, 0 if too few are known
	free    time.Duration // since nobody holds it; 0 if unknown
	line    []string      // other processes that wait at the store
	run     *runs.Run     // the last one of a job; see currentRun

	tally minute // of one lock
	past  []past // of one lock
}

// wait is a call of this process that waits.
type wait struct {
	since  time.Time
	inside string
	trace  string
}

// grant is what is known of a holder.
type grant struct {
	by      string // its label, "" if unknown
	here    bool   // it is a call of this process
	since   time.Time
	last    time.Time // when its lease was renewed last, zero if that was not seen
	until   time.Time // when its lease ends if it is not renewed
	silent  bool      // a renewal is overdue
	trace   string
	token   fence.Token
	rests   bool // nobody holds the lock, but it stays taken
	cached  bool // it stays taken for a cached result
	foreign bool // another program's value
}

// heldFor returns how long the holder has had the lock, 0 if that is unknown.
func (g *grant) heldFor(now time.Time) time.Duration {
	if g == nil || g.since.IsZero() || g.rests || g.foreign {
		return 0
	}
	return max(0, now.Sub(g.since))
}

// here returns the grant of a call of this process.
func (c *call) grant(label string) *grant {
	return &grant{by: label, here: true, since: c.granted, last: c.renewed, until: c.until, trace: traceID(c.trace), token: c.token}
}

// recent is how old an answer about the rest of a lease may be. While somebody watches there
// is a newer one, if the store can be looked into.
const recent = 3 * lookEvery

// grant returns what is known of a holder elsewhere at a time, nil if its lease is over. While
// calls still wait it must have been renewed.
func (h *holder) grant(now time.Time, waiting bool) *grant {
	over := h != nil && h.RetryIn > 0 && now.After(h.seen.Add(h.RetryIn+slack))
	if h == nil || over && !waiting {
		return nil
	}
	g := &grant{by: h.Holder, until: h.seen.Add(h.RetryIn), trace: traceID(h.Trace), token: h.Token, rests: h.Rests, cached: h.cached, foreign: h.Foreign}
	if age, known := h.HeldFor(); known {
		g.since = h.seen.Add(-age)
		if h.Kept { // the token is that of a work before this one
			g.since = h.first
		}
		if g.since.After(now) {
			g.since = now
		}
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

// copyOf returns a lock as it is now, after what the store said of it. r.mu is held.
func (r *record) copyOf(l *lock, now time.Time, a answer) seen {
	age := r.age(now)
	s := seen{name: l.name, class: l.class, lane: l.lane, longest: l.longest.longest(age), each: l.last.median(), usual: r.usual(l)}
	s.lane.pass(age, l.waiting, l.holding)
	blocked := map[*lock]bool{}
	for _, c := range l.calls {
		switch {
		case c.holds():
			s.holder = c.grant(r.self) // the newest, if several hold it together
			if c.behind != nil {
				s.behind = c.behind.name
			}
		case c.waits(now):
			s.waiting++
			s.longest = max(s.longest, now.Sub(c.began))
			if len(s.waits) < maxBars {
				s.waits = append(s.waits, wait{since: c.began, inside: c.inside(), trace: traceID(c.trace)})
			}
			if c.outer != nil && c.outer.holds() {
				blocked[c.outer.lock] = true
			}
		}
	}
	if len(s.waits) > 0 {
		first := s.waits[0].since
		s.wanted = max(now.Sub(first), age-l.wanted.with(r.age(first), age).from)
	}
	s.blocked = len(blocked)
	s.run = r.lastRun(l, a)
	s.line = others(a.line, r.self)
	if s.holder == nil {
		s.holder = l.holder(r.age(a.at), a).grant(now, s.waiting > 0)
	}
	if s.each >= time.Second || l.before == 0 || age-l.before > 3*time.Second {
		s.each = 0
	}
	if s.holder == nil && l.used > 0 {
		s.free = age - l.used
	}
	return s
}

// holder returns who has the lock elsewhere, by the newer of what the store told a call that
// waits and what it answered the page.
func (l *lock) holder(answered time.Duration, a answer) *holder {
	if a.at.IsZero() || answered < l.released || l.elsewhere != nil && l.elsewhere.seen.After(a.at) {
		return l.elsewhere
	}
	return a.holder
}

// waits reports whether the call waits for the lock, and not only for an answer.
func (c *call) waits(now time.Time) bool {
	return c.granted.IsZero() && !c.ended && (c.told || now.Sub(c.began) > time.Second)
}

// usual returns how long a hold of a lock takes, or of its class while the lock has too few; 0 if
// that is unknown. Locks without a class have nothing in common.
func (r *record) usual(l *lock) time.Duration {
	const enough = 5
	if l.last.known >= enough {
		return l.last.median()
	}
	if t := r.classes[l.class]; t != nil && l.class != "" && t.last.known >= enough {
		return t.last.median()
	}
	return 0
}

// others returns the labels of those in line that are not this process.
func others(line []guard.State, self string) (labels []string) {
	for _, s := range line {
		if s.Holder != self && s.Holder != "" {
			labels = append(labels, s.Holder)
		}
	}
	return labels
}
