package lockpage

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// snapshot is all that a page is made of. It shares nothing that changes with the record. Only locks,
// found and the entries of jobs depend on a search.
type snapshot struct {
	now       time.Time
	start     time.Time // of the record
	self      string    // what others call this process
	locks     []seen    // longest wait first, at most maxRows
	found     int       // This many locks fit the search.
	known     int       // This many there are.
	contended []seen    // These have a long wait, a queue or work without a lease, in the order of locks.
	waiting   int       // calls, on all locks
	standbys  int       // calls of Lead that do not lead
	longest   time.Duration
	held      int           // locks, also those that are not among the rows
	oldest    time.Duration // of these holds
	undated   bool          // the age of one of them is unknown
	all       lane
	losses    []loss // newest first
	classes   []class
	service   service
	doubt     doubt     // It says why other processes may hold or wait for more than is shown.
	scanned   time.Time // The store was last searched for locks then.
	jobs      jobSelection
	used      bool    // a lock was, at any time
	leases    []lease // of this process, if the service does not answer; the next to end first
	one       *seen   // the lock that was asked for by its name
	hidden    bool    // names are not the real ones
	target    target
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
	holding

	name, class string
	unknown     bool // the name is only that of a link, which anybody can write
	elects      bool // This process has called Lead on it.

	lane         lane
	waits        []wait // of this process, longest first, at most maxBars
	waiting      int
	standbys     int
	wanted       time.Duration // how long somebody has waited without a break
	blocked      int           // locks that the waiting calls hold meanwhile
	behind       string        // the lock for which its holder waits
	longest      time.Duration // wait in the last 5 minutes, the calls that wait now included
	each         time.Duration // how long a hold takes, 0 if the lock does not change hands quickly
	usual        time.Duration // median hold, 0 if too few are known
	usualInClass time.Duration // It replaces usual if this process has not used the lock.
	changed      time.Time     // The newest holder got the lock after this. It is zero if that is not known.
	idle         time.Duration // since the last call of this process ended; 0 if there was none
	run          *runs.Run     // the last one of a job; see currentRun
	earlier      *runs.Run     // the one before a run in progress

	queue       []queued      // other processes that wait at the store
	queueWanted time.Duration // Processes have been in that queue for this long without a break.
	queueDoubt  doubt

	tally minute // of one lock
	past  []past // of one lock
}

// queuedFor returns how long a process in the store's queue had waited at least, when the page last saw it.
func (s *seen) queuedFor() (longest time.Duration) {
	for _, q := range s.queue {
		longest = max(longest, q.last.Sub(q.first))
	}
	return longest
}

// queueWaits reports whether other processes wait. Those that queue for a leader's lock stand by.
func (s *seen) queueWaits() bool { return len(s.queue) > 0 && !s.elects }

// wait is a call of this process that waits.
type wait struct {
	since  time.Time
	inside string
	trace  string
}

// copyOf returns a lock as it is now, after what the store said of it. r.mu is held.
func (r *record) copyOf(l *lock, now time.Time, v *survey) seen {
	age, a := r.age(now), v.answer(l.name)
	s := seen{
		holding: r.holdingOf(l, now, v), name: l.name, class: l.class, elects: l.elects, lane: l.lane,
		longest: l.longest.longest(age), each: l.last.median(), usual: r.usual(l), changed: a.changed, queueDoubt: v.aboutWaiters(l.name),
	}
	s.lane.pass(age, int(l.waiting), int(l.holding))
	blocked := map[*lock]bool{}
	for _, c := range l.calls {
		switch {
		case c.holds():
			if c.behind != nil {
				s.behind = c.behind.name
			}
		case c.standsBy():
			s.standbys++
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
		s.wanted = r.wantedFor(l, s.waits[0].since, now)
	}
	s.blocked = len(blocked)
	s.run = r.lastRun(l, a)
	s.earlier = s.runBefore(l.failed, a)
	s.queue = r.othersIn(l, v)
	if s.queueWaits() {
		s.queueWanted = a.inspected.Sub(a.wanted)
	}
	if r.locks[l.name] == nil { // An unused lock may be a leader's, so the holds of its class must not raise an alarm.
		s.usual, s.usualInClass = 0, s.usual
	}
	if released := r.start.Add(l.released); l.released > 0 && released.After(s.changed) && !a.isShared() {
		s.changed = released
	}
	if s.each >= time.Second || l.before == 0 || age-l.before > 3*time.Second {
		s.each = 0
	}
	if l.used > 0 {
		s.idle = age - l.used
	}
	return s
}

// wantedFor returns how long calls have waited for l without a break, if the oldest that waits now began at first.
func (r *record) wantedFor(l *lock, first, now time.Time) time.Duration {
	age := r.age(now)
	return max(now.Sub(first), age-l.wanted.with(r.age(first), age).from)
}

// othersIn returns the store's queue for l, if it is known, without the entry of this process. Replicas may
// have the same label, so it takes one out only if a call of this process can have been queued.
func (r *record) othersIn(l *lock, v *survey) []queued {
	a := v.answer(l.name)
	if len(a.queue) == 0 || v.aboutQueue(l.name) != "" {
		return nil
	}
	label, wasQueued := r.queuedAs(l, a.inspected)
	own := slices.IndexFunc(a.queue, func(q queued) bool { return q.label == label })
	if !wasQueued || own < 0 {
		return a.queue
	}
	return slices.Concat(a.queue[:own], a.queue[own+1:])
}

// queuedAs reports whether this process can have been in the store's queue for l at a time, and under which label.
func (r *record) queuedAs(l *lock, at time.Time) (label string, wasQueued bool) {
	at = at.Add(-cleanUp)
	for _, c := range l.calls {
		if c.granted.IsZero() || c.told && c.granted.After(at) {
			return c.label, true
		}
	}
	if l.wanted.to == 0 { // No call has waited. Reading r.self needs r.mu, which is not held for a lock outside the record.
		return "", false
	}
	return r.self, l.wanted.to >= r.age(at)
}

// waits reports whether the call waits for the lock, and not only for an answer.
func (c *call) waits(now time.Time) bool {
	if c.leads || c.ended || !c.granted.IsZero() {
		return false
	}
	return c.told || now.Sub(c.began) > time.Second
}

// standsBy reports whether the call waits to become the leader, which it may do for ever.
func (c *call) standsBy() bool { return c.leads && !c.ended && c.granted.IsZero() }

// usual returns how long a hold of a lock takes, or of its class while the lock has too few; 0 if
// that is unknown. Locks without a class have nothing in common, and a leader's term has no usual length.
func (r *record) usual(l *lock) time.Duration {
	const enough = 5
	if l.elects {
		return 0
	}
	if l.last.known >= enough {
		return l.last.median()
	}
	if t := r.classes[l.class]; t != nil && l.class != "" && t.last.known >= enough {
		return t.last.median()
	}
	return 0
}

// lookUp returns the lock of that name, or a stand-in if this process has not used it. The first part
// of a name is its class. r.mu is held.
func (r *record) lookUp(name string) *lock {
	if l := r.locks[name]; l != nil {
		return l
	}
	class, _, _ := strings.Cut(name, "/")
	return &lock{name: name, class: class}
}
