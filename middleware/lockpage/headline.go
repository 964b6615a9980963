package lockpage

import (
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// From when on something is called trouble.
const (
	longWait = 10 * time.Second // for one holder
	longHold = 20               // times the usual
	graceful = time.Second      // that work may take to stop after its lease was lost
)

// kind is what a headline is about. The lower one matters more.
type kind int

const (
	fine    kind = iota
	runsOn       // work goes on without its lock
	noReply      // the lock service does not answer
	stuck        // a holder takes far longer than usual, and others wait
	loops        // holder and waiter belong to one request
)

// trouble is one thing that is wrong.
type trouble struct {
	kind kind
	loss loss  // of runsOn
	lock *seen // of stuck and loops
}

// troubles returns all that is wrong, what matters most first.
func troubles(s *snapshot) (found []trouble) {
	for _, l := range s.losses {
		if l.runsOn(s.now) {
			found = append(found, trouble{kind: runsOn, loss: l})
		}
	}
	if s.service.down() {
		found = append(found, trouble{kind: noReply})
	}
	for i := range s.contended {
		l := &s.contended[i]
		if k, _ := l.judge(s.now); k != fine {
			found = append(found, trouble{kind: k, lock: l})
		}
	}
	return found
}

// runsOn reports whether the work should have ended, and others can have its lock.
func (l *loss) runsOn(now time.Time) bool {
	return l.ended.IsZero() && now.Sub(l.bare) >= graceful && now.Sub(l.at) >= graceful
}

// judge returns stuck or loops for a lock that is known to be in trouble. Otherwise it returns fine,
// with a doubt if the lock may be stuck all the same.
//
// Nothing is stuck unless somebody waits, and unless the lock or its class is known for shorter holds:
// a leader holds for hours while others stand by. Calls that give up and are followed by others wait as one.
func (s *seen) judge(now time.Time) (kind, doubt) {
	if s.wanted < longWait && !s.queueWaits() {
		return fine, ""
	}
	g := s.holder()
	if g == nil || g.rests {
		return fine, s.doubt
	}
	held, tooLong := g.heldFor(now), max(longWait, longHold*s.usual)
	if held >= longWait && s.loop(now) != nil { // says more than stuck, which is often true as well
		return loops, ""
	}
	atMost := now.Sub(s.changed)
	if g.isDated() {
		atMost = held
	}
	switch {
	case atMost < tooLong:
		return fine, ""
	case s.elects:
		return fine, "a leader may hold it for ever"
	case s.usualInClass > 0:
		return fine, doubt("its usual hold time is not known yet, but " + brief(s.usualInClass) + " is usual in its class")
	case s.usual == 0:
		return fine, "its usual hold time is not known yet"
	case held < tooLong:
		return fine, "the store does not report since when it is held"
	case max(s.wanted, s.queueWanted) < longWait:
		return fine, doubt("the page has seen the queue for less than " + brief(longWait))
	}
	return stuck, ""
}

// loop returns the first call that has waited long for a holder of the same request.
func (s *seen) loop(now time.Time) *wait {
	for i, w := range s.waits {
		if w.trace != "" && w.trace == s.holder().trace && now.Sub(w.since) >= longWait {
			return &s.waits[i]
		}
	}
	return nil
}

// why says in a few words how a lease was lost.
func (l *loss) why() string {
	switch l.reason {
	case guard.LostDeadline:
		return "no renewal got through for " + brief(l.ttl)
	case guard.LostGone:
		return "the lock store had forgotten it"
	case guard.LostTaken:
		return "somebody else had the lock"
	case guard.LostMaxHold:
		return "the work took longer than MaxHold allows"
	case guard.LostForced:
		return "taken away by an operator"
	case guard.LostNotStored:
		return "the store did not confirm the result"
	case guard.LostShutdown:
		return "a shutdown ran out of time"
	}
	return "not known"
}

// then says what the work did after the loss.
func (l *loss) then(now time.Time) string {
	did := "still runs"
	switch {
	case l.reason == guard.LostNotStored:
		did = "had finished, and may run again"
	case !l.ended.IsZero():
		did = "stopped at once"
		if d := l.ended.Sub(l.at); d >= time.Millisecond {
			did = "stopped after " + brief(d)
		}
	case !l.runsOn(now):
		did = "is being cancelled"
	}
	if l.stale > 0 {
		did += ", " + count(l.stale, "late write") + " refused"
	}
	return did
}
