package guard

import (
	"container/list"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// line is where the calls of this Guard that want one name stand, first come first
// served. Either one of them holds the lease, or the store is being asked for
// whoever is first: by the call that opened the line, and from its first refusal on
// by a goroutine of the line's own. So a call that gives up cuts off nobody else's
// question. Guard.mu protects the fields, and is held when a method is called that
// does not say otherwise.
type line struct {
	core    *core
	name    string
	waiting list.List // of *call
	holder  *call     // until its lease is given back
	inquiry *inquiry  // while there is no holder
	kept    *keeping  // the holder's lease, if it may outlast its work
	permits int       // how many the store has granted in a row, without a refusal
	limited bool      // A call may have joined beyond its MaxWaiters, see trim.
}

// queue returns the queue of c's name, and makes one if c has been alone. It is nil if c has not entered.
func (c *call) queue() *line {
	if g := c.guard.core; c.line == nil && g.alone[c.name] == c {
		c.line = &line{core: g, name: c.name, holder: c}
		if !c.begun {
			c.line.holder, c.line.inquiry = nil, &inquiry{opener: c, silent: c.began}
		}
		g.lines[c.name] = c.line
		delete(g.alone, c.name)
	}
	return c.line
}

// join gives c its position in the queue. If the queue keeps an idle lease, c gets that at once.
func (l *line) join(c *call) error {
	if l.take(c) {
		return nil
	}
	if err := l.refuse(c); err != nil {
		c.atOnce = true
		return err
	}
	c.turn = make(chan struct{}, 1)
	l.limited = l.limited || c.exceeds(l.waiting.Len()+1) // The opener may still go in front.
	if c.again {
		c.place = l.waiting.PushFront(c)
	} else {
		c.place = l.waiting.PushBack(c)
	}
	return nil
}

// refuse returns the answer for a call that must not stand in line, nil for others.
func (l *line) refuse(c *call) error {
	full := c.exceeds(l.waiting.Len())
	releasing := l.holder != nil && l.holder.done // Then the store's next answer counts.
	if (c.wait != 0 || releasing) && !full {
		return nil
	}
	if err := l.told(c); c.content(err) || full && errors.Is(err, ErrHeld) {
		return err
	}
	return nil // the answer is on its way
}

// exceeds reports whether MaxWaiters forbids c to wait for a holder behind so many others.
func (c *call) exceeds(ahead int) bool {
	most := c.guard.policy.maxWaiters
	return most > 0 && ahead >= most
}

// trim applies MaxWaiters to the calls that joined before it was known that somebody holds the name.
func (l *line) trim(held error) {
	if !l.limited || !errors.Is(held, ErrHeld) {
		return
	}
	l.limited = false
	ahead := 0
	l.dismissAll(held, func(c *call) bool {
		if c.exceeds(ahead) {
			c.atOnce = true
			return true
		}
		ahead++
		return false
	})
}

func (l *line) first() *call {
	if e := l.waiting.Front(); e != nil {
		return e.Value.(*call)
	}
	return nil
}

// told is what c can be told of the name now, nil if nothing is known.
func (l *line) told(c *call) error {
	if h := l.holder; h != nil {
		if ended := h.began.Add(h.ended); h.done && (time.Since(ended) >= silentFor || !c.began.Before(ended)) { // its release is not answered
			return nil
		}
		return c.told(l.heldHere())
	}
	if err := l.inquiry.heard(c.began); err != nil {
		return c.told(err)
	}
	if left := l.inquiry.left; left.After(c.began) && time.Since(left) < tryLimit { // the answer is on its way
		return c.told(ErrHeld)
	}
	return nil
}

// owedSince returns since when the queue has waited for the store, as opposed to a holder.
func (l *line) owedSince() time.Time {
	if h := l.holder; h != nil { // Its release is on the way.
		return h.began.Add(h.ended)
	}
	if l.inquiry.silent.IsZero() { // The request is about to be sent.
		return time.Now()
	}
	return l.inquiry.silent
}

// heldHere describes the holder, which is in this process.
func (l *line) heldHere() *HeldError {
	h := l.holder
	trace := h.lease.Trace
	if !h.done { // else its context may be in use for another call
		trace = h.trace()
	}
	return &HeldError{State: State{
		Name: l.name, Holder: h.guard.policy.label, Trace: trace, Token: h.token(),
		RetryIn: max(0, time.Until(h.term.Until())), Age: max(time.Since(h.began)-h.waited, 1),
	}}
}

// remove takes a call out that gives up.
func (l *line) remove(c *call) {
	l.waiting.Remove(c.place)
	c.place = nil
	if l.holder == nil && l.waiting.Len() == 0 && l.inquiry.stop != nil {
		l.inquiry.stop()
	}
}

// dismiss ends c's wait: it has the lease if err is nil.
func (l *line) dismiss(c *call, err error) {
	l.waiting.Remove(c.place)
	c.place, c.err = nil, err
	c.wake()
}

// dismissAll ends the waits of those for whom over is true.
func (l *line) dismissAll(err error, over func(*call) bool) {
	for e := l.waiting.Front(); e != nil; {
		c := e.Value.(*call)
		e = e.Next()
		if over(c) {
			l.dismiss(c, c.told(err))
		}
	}
}

// moveOn has the store asked for those who wait; without any it closes the line.
func (l *line) moveOn() {
	left := time.Now()
	if l.holder != nil && l.holder.lease.Places > 0 { // it is still there, and keeps nobody out
		left = time.Time{}
	}
	l.holder = nil
	l.forget()
	if l.waiting.Len() > 0 {
		if l.inquiry == nil {
			l.inquiry = &inquiry{left: left}
		}
		l.core.backgroundLocked(l.serve)
		return
	}
	delete(l.core.lines, l.name)
	if l.inquiry != nil && l.inquiry.known {
		l.core.undoLocked(Lease{Request: l.inquiry.request}, time.Now())
	}
}

// grant makes c the holder of a lease that the store granted to the line.
func (l *line) grant(c *call, g grant) {
	l.inquiry = nil
	c.accept(&g.lease)
	l.hold(c, g.term)
	if g.lease.Places > 0 {
		l.permits = min(l.permits+1, maxPermits)
		l.moveOn() // the next one may come in, too
		return
	}
	if l.waiting.Len() > 0 {
		held := l.heldHere()
		l.dismissAll(held, func(c *call) bool { return c.wait == 0 })
		l.trim(held)
	}
}

// hold lets c begin with a lease that lasts for t.
func (l *line) hold(c *call, t renew.Term) {
	if c.seen != nil && l.holder != nil {
		c.seen.behind = l.heldHere()
	}
	l.holder = c
	c.hold(t, renew.Now())
}

const (
	passFor = 50 * time.Millisecond // others at the store wait no longer than this and one piece of work
	passes  = 20                    // more would save round trips, and let them wait longer

	silentFor = 250 * time.Millisecond // a store that has not answered for so long may be away
)

// reusable reports whether another call can begin on c's lease. The limits protect waiters at the
// store, and the next holder, which expects most of its TTL.
func (l *line) reusable(c *call) bool {
	if k := l.kept; k != nil {
		return !k.wanted && l.core.idle == nil && l.core.floors[l.name] == 0 &&
			c.token()+1 < c.lease.Token+TokensPerGrant && k.term.Young() > 0
	}
	return c.nth < passes && time.Since(c.lease.Since) < min(passFor, c.lease.Until.Sub(c.lease.Since)/4)
}

// suits reports whether next can do with a lease that was granted to c.
func (c *call) suits(next *call) bool {
	a, b := &c.guard.policy, &next.guard.policy
	return a.ttl == b.ttl && a.label == b.label && !a.fair && !b.fair && !c.lease.Fair && a.places+b.places == 0 &&
		!next.plan.ownLease && (c.line.kept == nil || next.mayKeep())
}

// pass lets next begin with c's lease, which lasts for t.
func (l *line) pass(c, next *call, t renew.Term) {
	next.lease, next.first, next.nth = c.lease, c.first, c.nth+1
	if l.kept != nil { // it may go on for ever
		next.first, next.nth = c.token()+1, 0
	}
	l.hold(next, t)
	if next.place != nil {
		l.dismiss(next, nil)
	}
	if l.limited {
		l.trim(l.heldHere())
	}
}

// told completes what the store said for the caller.
func (c *call) told(err error) error {
	if !errors.Is(err, ErrHeld) {
		if again(err) {
			return c.guard.outage(c.name, c.began, err)
		}
		return err
	}
	held := HeldError{State: State{Name: c.name}}
	if known, ok := errors.AsType[*HeldError](err); ok {
		held = *known
	}
	held.Wake, held.Waited, held.Attempts = nil, time.Since(c.began), int(c.attempts)
	held.fillServerTime()
	return &held
}
