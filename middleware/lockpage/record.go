package lockpage

import (
	"strings"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// What is kept at most. Locks and details in use are kept beyond that.
const (
	maxLocks   = 10_000
	maxDetails = 200
	maxClasses = 100
	maxLosses  = 100
)

// record is what the page remembers of the calls that it observed.
type record struct {
	start time.Time // ages count from here

	mu      sync.Mutex
	self    string // the newest Label
	locks   map[string]*lock
	details map[*lock]*detail
	classes map[string]*tally
	losses  []*loss // oldest first
	all     lane
	waiting int
	holding int
}

// lock is one name. It takes 512 bytes, which is a size class of the allocator.
type lock struct {
	name, class string
	lane        lane
	calls       []*call // that are not over, in the order in which they began
	waiting     int32
	holding     int32
	elects      bool          // This process has called Lead on it.
	used        time.Duration // when a call ended last
	released    time.Duration // The last call that had the lock ended then, which outdates what the store said before.
	before      time.Duration // when the one before it did
	last        holds
	longest     peak      // of waits
	wanted      stretch   // until the newest wait that is over
	elsewhere   *holder   // in another process, nil if none is known
	failed      *runs.Run // the last run in this process, if it failed
}

// loss is a lease that ended before the work under it did.
type loss struct {
	serial int // It tells the losses of one lock apart.
	name   string
	at     time.Time
	reason string
	ttl    time.Duration
	bare   time.Time // when others could enter
	ended  time.Time // when the work did, zero if it has not
	stale  int       // late writes that were refused
}

func newRecord() *record {
	return &record{start: time.Now(), locks: map[string]*lock{}, details: map[*lock]*detail{}, classes: map[string]*tally{}}
}

func (r *record) age(t time.Time) time.Duration { return max(0, t.Sub(r.start)) }

// lock returns what is kept of a name. r.mu is held.
func (r *record) lock(name, class string) *lock {
	if l := r.locks[name]; l != nil {
		return l
	}
	if len(r.locks) >= maxLocks {
		r.forgetLock()
	}
	// The name may be part of something large, such as the body of a request.
	l := &lock{name: strings.Clone(name), class: class}
	r.locks[l.name] = l
	return l
}

// forgetLock drops the lock that was idle longest among a few. Finding the very oldest would
// need a list of them all.
func (r *record) forgetLock() {
	var oldest *lock
	tries := 0
	for _, l := range r.locks {
		if len(l.calls) == 0 && (oldest == nil || l.used < oldest.used) {
			oldest = l
		}
		if tries++; tries == 16 {
			break
		}
	}
	if oldest != nil {
		delete(r.locks, oldest.name)
		delete(r.details, oldest)
	}
}

// pass lets time run until now, before a count changes. r.mu is held.
func (r *record) pass(l *lock, now time.Duration) {
	l.lane.pass(now, int(l.waiting), int(l.holding))
	r.all.pass(now, r.waiting, r.holding)
}

func (r *record) count(c *call, waiting, holding int32) {
	if c.leads { // A standby is no waiting call.
		waiting = 0
	}
	l := c.lock
	l.waiting += waiting
	r.waiting += int(waiting)
	l.holding += holding
	r.holding += int(holding)
}

// class returns the tally of a class. r.mu is held.
func (r *record) class(label string) *tally {
	t := r.classes[label]
	if t == nil {
		if len(r.classes) >= maxClasses {
			label = "others"
		}
		if t = r.classes[label]; t == nil {
			t = &tally{}
			r.classes[label] = t
		}
	}
	return t
}

// lose remembers a loss. Work that still runs is forgotten last.
func (r *record) lose(l *loss) {
	if n := len(r.losses); n > 0 {
		l.serial = r.losses[n-1].serial + 1
	}
	if len(r.losses) >= maxLosses {
		drop := 0
		for i, old := range r.losses {
			if !old.ended.IsZero() {
				drop = i
				break
			}
		}
		r.losses = append(r.losses[:drop], r.losses[drop+1:]...)
	}
	r.losses = append(r.losses, l)
}
