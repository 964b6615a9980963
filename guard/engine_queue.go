package guard

import (
	"container/list"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file follows a call through its queue, from top to bottom: it joins, leaves with an error or with the lease, and
// makes way for the next call.

// queue has the calls of one core that want one name, in order of arrival. Either one of them holds the lease, or the
// store is being asked for the first. Guard.mu protects the fields, and is held when a method is called that does not
// say otherwise.
//
// A hand-off and an ordinary answer take the same time however many calls wait. They reach only the listeners, and the
// other calls read the queue's state when they wake up.
type queue struct {
	core        *core
	name        string
	holder      *call        // It stays until a hand-off or serveNext, so usually throughout its release.
	acquisition *acquisition // It is set while there is no holder.
	kept        *keptLease   // It is the holder's lease, if that may outlast its work.
	timeline    *timeline    // It is nil until an observed call has waited.

	waiting   list.List // Its values are *call.
	listeners list.List // These waiting calls need the next answer.
	scheduled int       // This many waiting calls have a schedule of their own.
	pollUntil time.Time // Until then one of them sleeps through attempts, so the queue books their requests.
	limited   bool      // A call may have joined beyond its MaxWaiters, see applyMaxWaiters.

	histories  *histories // It is nil until a holder with a deadline has left calls waiting.
	passedOver int        // This many calls have left the queue without a turn, and still wait for their limits.

	obstacle obstacle // It kept the calls out at the last answer.
	outages  int      // It numbers the outages, since each begins a new schedule.
	requests requestCount
	permits  int // The store has granted this many in a row, without a refusal.
}

// requestCount numbers the requests of a queue from 1. Unlike a clock, it always shows which came first.
type requestCount struct {
	sent     int
	answered int // It is the number of the last request that was granted, was refused or has failed.
	contention
}

// contention counts the signs that a name is in use. A call compares two readings to learn what has
// kept it out between them.
type contention struct {
	refusals int // The store has refused this many requests.
	permits  int // It has granted this many permits to calls of the queue.
	turns    int // This many exclusive holders of the queue have left the name.
}

// newQueue returns a queue for the name of c, which has been the only call for it. c becomes its holder, or its opener
// if the first request is not settled.
func newQueue(c *call) *queue {
	q := &queue{core: c.guard.core, name: c.name}
	if c.phase == phaseAsking {
		q.acquisition, q.requests.sent = &acquisition{opener: c, inFlight: true, silent: c.began}, 1
	} else {
		q.holder, q.obstacle = c, heldNotifying
	}
	return q
}

// first returns the call whose turn is next, or nil.
func (q *queue) first() *call {
	if e := q.waiting.Front(); e != nil {
		return e.Value.(*call)
	}
	return nil
}

// waiters counts the calls that wait for the name, with those that were passed over.
func (q *queue) waiters() int { return q.waiting.Len() + q.passedOver }

// isReleasing reports whether the queue has a holder whose work has ended.
func (q *queue) isReleasing() bool { return q.holder != nil && q.holder.phase == phaseDone }

// holderState describes the holder, which is in this process. Its Age is at least 1 ns, since 0 means unknown.
func (q *queue) holderState() State {
	h := q.holder
	return State{
		Name: q.name, Holder: h.guard.policy.label, Trace: h.holderTrace(), Token: h.token(),
		RetryIn: max(0, time.Until(h.term.Until())), Age: max(time.Since(h.began)-h.waited, 1),
	}
}

// join gives c its position in the queue. If the queue keeps an idle lease, c gets that at once.
func (q *queue) join(c *call, inFront bool) error {
	if q.takeKept(c) {
		return nil
	}
	q.countBlocked(c)
	if held := q.refusal(c); held != nil {
		c.atOnce = true
		return held
	}
	q.add(c, q.requests, inFront)
	switch {
	case q.acquisition == nil || q.acquisition.answer == nil: // The store is being asked, or will be after the release.
	case c.givesUpAfter(q.acquisition.answer): // That answer is older than c, which needs one of its own.
		q.bookNow()
	case q.polls():
		q.bookShared(c.waiter)
	}
	return nil
}

// countBlocked counts an arriving call against the exclusive holder in this process.
func (q *queue) countBlocked(arriving *call) {
	h := q.holder
	if h == nil || h.observed == nil || h.phase == phaseDone {
		return
	}
	if !arriving.guard.policy.standby {
		h.observed.blocked++
	}
}

// refusal returns the holder that keeps c from joining, or nil if c may wait.
func (q *queue) refusal(c *call) *HeldError {
	mayWait := c.wait != 0 || q.isReleasing() // After a release, the store's next answer counts.
	if mayWait && !c.exceedsMaxWaiters(q.waiters()) {
		return nil
	}
	return q.knownHolder(&c.demand)
}

// add makes c a waiting call. The requests that atJoin counts are not its attempts.
func (q *queue) add(c *call, atJoin requestCount, inFront bool) {
	ahead := q.waiters()
	if q.acquisition != nil && q.acquisition.opener != nil { // The opener may still go in front.
		ahead++
	}
	q.limited = q.limited || c.exceedsMaxWaiters(ahead)

	w := newWaiter(&c.demand, q, atJoin)
	c.waiter = w
	c.moveTo(phaseQueued)
	if inFront {
		w.position = q.waiting.PushFront(c)
	} else {
		w.position = q.waiting.PushBack(c)
	}
	if w.schedules != nil {
		q.scheduled++
		q.core.scheduled++
	}
	if c.reportsWaits() {
		q.startTimeline()
		if held := q.knownHolder(&c.demand); held != nil {
			c.observed.holder, c.observed.reported = held, false
		}
	}
	if c.needsEachAnswer() {
		w.listen()
	}
}

// applyMaxWaiters refuses the calls beyond MaxWaiters that joined before it was known that somebody holds the name.
func (q *queue) applyMaxWaiters(held *HeldError) {
	if !q.limited {
		return
	}
	q.limited = false
	ahead := q.passedOver
	q.dismissAll(held, func(c *call) bool {
		if c.exceedsMaxWaiters(ahead) {
			c.atOnce = true
			return true
		}
		ahead++
		return false
	})
}

// withdraw dismisses a call that gives up. The last one also ends the request in flight or the pause
// before the next, so that a call that comes now does not wait for either.
func (q *queue) withdraw(c *call, err error) {
	q.dismiss(c, err)
	switch {
	case q.holder != nil || q.acquisition.opener != nil: // The queue's goroutine is not running.
	case q.waiting.Len() == 0:
		if q.acquisition.cancel != nil {
			q.acquisition.cancel()
		}
		q.book(time.Now())
	case q.needsPosition():
		q.bookNow()
	}
}

// dismissAll ends the waits of the calls for which isOver is true, with an answer of the store.
func (q *queue) dismissAll(answer error, isOver func(*call) bool) {
	for e := q.waiting.Front(); e != nil; {
		c := e.Value.(*call)
		e = e.Next()
		if isOver(c) {
			q.dismiss(c, c.errorFor(answer))
		}
	}
}

// dismiss takes c out of the queue. If err is nil, the caller goes on to give it a lease or to pass it over.
func (q *queue) dismiss(c *call, err error) {
	w := c.waiter
	w.stopListening()
	q.waiting.Remove(w.position)
	w.position, w.err = nil, err
	if err != nil {
		c.moveTo(phaseRefused)
	}
	if w.schedules != nil {
		q.scheduled--
		q.core.scheduled--
	}
	q.leaveOutage(c, err)
	if c.reportsWaits() {
		c.observed.blocker = q.timeline.blockers(c.began)
	}
	notify(w.notified)
}

// grant gives c a lease that the store has granted to the queue.
func (q *queue) grant(c *call, g grant) {
	q.acquisition = nil
	c.accept(&g.lease)
	if g.lease.Places == 0 {
		q.hold(c, g.term)
		return
	}
	c.hold(g.term, renew.Now())
	q.requests.permits++
	q.permits = min(q.permits+1, maxPermits)
	q.serveNext() // A permit keeps nobody out, so the next call may get one too.
}

// hold makes c the exclusive holder, with a lease that lasts for t.
func (q *queue) hold(c *call, t renew.Term) {
	q.holder = c
	c.hold(t, renew.Now())
	q.recordLocalHolder()
	if c.observed != nil {
		c.observed.blocked = int32(q.waiting.Len())
	}
	if q.limited || q.listeners.Len() > 0 {
		q.announceHolder(&HeldError{State: q.holderState()})
	}
}

// endTurn serves the next call after the holder's release, which started at began and may have got no answer.
func (q *queue) endTurn(began time.Time, answered bool) {
	q.serveNext()
	if q.acquisition != nil && !answered {
		q.acquisition.silent = began // The waiters have waited for the store since then.
	}
}

// serveNext drops the holder, and starts the goroutine that asks the store for the waiting calls. Without any it
// removes the queue.
func (q *queue) serveNext() {
	previous := q.holder
	q.holder = nil
	q.stopKeeping()
	if q.waiting.Len() == 0 {
		q.core.removeQueue(q)
		q.abandonRequest()
		return
	}
	if q.acquisition == nil {
		q.acquisition = &acquisition{}
	}
	if previous != nil {
		q.requests.turns++
		q.acquisition.releasedToken = previous.lease.Token
		q.recordVacancy()
	}
	q.core.backgroundLocked(q.serve)
}
