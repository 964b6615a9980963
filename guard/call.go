package guard

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// call is one use of a lock: it waits in the line of its name,
// has the lease while the work runs, and gives it back. Guard.mu protects the
// fields below it. The others belong to the calling goroutine. Some say which lease the call
// wants: others read them while it waits or works, and they do not change then.
type call struct {
	guard *Guard
	name  string
	ctx   context.Context // the caller's, as the observers changed it
	began time.Time
	wait  time.Duration // for the holder to leave; -1: no limit, 0: not at all
	plan  *plan
	outer *call        // the call in whose work this one was made; may be nil
	seen  *seen        // nil without observers
	term  *renew.Lease // has a lock of its own
	own   renew.Lease  // is the first term
	nest  atomic.Pointer[nest]

	work   context.Context // of the work, and before that of the request for the lease
	cancel context.CancelCauseFunc
	fenced atomic.Pointer[context.Context] // It is work with the fencing grant, once the work has asked for that.
	owner  string                          // It is that of the first request, and then that of the lease.
	limit  *time.Timer                     // of MaxHold

	progressed atomic.Bool // A call inside the work has begun its own work.

	has      bool // it has its lease, and somebody to give it back
	returned bool // the work has returned
	finished bool // It has returned nil.
	counted  bool // in core.busy
	atOnce   bool // refused without a wait, or with a short one that it did not ask for

	// Guard.mu
	begun    bool  // the work may have begun
	done     bool  // The lease is being given back, and renewals no longer change it.
	again    bool  // the lease was lost before the work could begin
	stale    bool  // a storage refused the token
	behind   bool  // The lease is given back after the call has returned.
	nth      int16 // holder of the grant in this process, from 0
	attempts int32
	slot     int32 // in core.working, from 1

	flight flight
	line   *line         // It is nil while c is in core.alone.
	place  *list.Element // in the line; nil unless it waits
	turn   chan struct{} // has room for one: the wait is over
	err    error         // why it ended without a lease

	coolDown *coolDown // nil for none
	writes   *writes   // nil before the first one

	lease   Lease
	first   fence.Token   // the token of the first holder
	waited  time.Duration // from began to the grant
	ended   time.Duration // from began to the end of the work
	lost    *LostError
	aborted *LostError // Shutdown has cancelled the work with this cause, while the lease still stands.
}

// token is c's own; a grant has one for each of its holders.
func (c *call) token() fence.Token {
	if c.first == 0 {
		return 0
	}
	return c.first + fence.Token(c.nth)
}

// giveUp is the end of a call that has no lease to give back. An observer or a layer may have called
// runtime.Goexit, as a failing test does. The call may then still be waiting, asking or holding.
func (c *call) giveUp() {
	if c.has {
		return
	}
	if c.cancel != nil {
		c.cancel(nil)
	}
	if c.lease.Owner != "" {
		c.term.Drop()
	}
	if g := c.guard; c.counted {
		g.mu.Lock()
		switch l := c.queue(); {
		case l == nil:
		case c.place != nil:
			l.remove(c)
		case l.inquiry != nil && l.inquiry.opener == c:
			q := l.inquiry
			q.opener, q.known, q.request = nil, true, cmp.Or(q.request, c.request(c.owner))
			l.moveOn()
		case c.lease.Owner != "" && !c.done:
			c.done = true
			g.undoLocked(c.lease, time.Now())
			if l.holder == c {
				l.moveOn()
			}
		}
		g.mu.Unlock()
	}
	c.leave()
}

// leave is the end of a call for Close.
func (c *call) leave() {
	if !c.counted {
		return
	}
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	g.removeWorking(c)
	g.leaveLocked()
}

// awaitLease waits for c's turn in the queue, and lets its work begin. That may have taken long. If the
// lease was lost meanwhile, c has to start again, and if the caller's context has ended, it gives up.
func (c *call) awaitLease() (err error) {
	if err := c.await(); err != nil {
		return err
	}
	g, valid := c.guard, c.term.Valid()
	if c.ctx.Err() != nil {
		valid, err = false, ended(c.ctx, c.name, nil)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if valid && c.barred() {
		valid, err = false, c.closedError()
	}
	if valid && c.lost == nil {
		c.begin()
		return nil
	}
	c.term.Drop() // Nothing of this lease may touch the next one.
	if c.lost == nil {
		c.loseLocked(LostGone, nil)
	}
	g.undoLocked(c.lease, time.Now())
	c.again, c.lease = true, Lease{}
	return err
}

// await returns once c's wait in the line is over.
func (c *call) await() error {
	if c.turn == nil { // Its first request was granted, or it has taken a kept lease.
		return nil
	}
	g := c.guard
	var limit <-chan time.Time
	if c.wait >= 0 {
		t := time.NewTimer(time.Until(c.began.Add(c.patience())))
		defer t.Stop()
		limit = t.C
	}
	for {
		c.tellWaiting()
		var why func() error
		select {
		case <-c.turn:
		case <-c.ctx.Done():
			why = func() error { return c.over(c.line.told(c)) }
		case <-limit:
			why = func() error { return c.over(c.line.told(c)) }
		}
		g.mu.Lock()
		if c.place == nil { // its turn has come, perhaps in the very moment in which it gives up
			defer g.mu.Unlock()
			return c.err
		}
		if why != nil {
			defer g.mu.Unlock()
			err := why()
			c.line.remove(c)
			return err
		}
		g.mu.Unlock()
	}
}

// over returns the error of a call whose wait is over. last is the store's last answer, or nil.
func (c *call) over(last error) error {
	if last == nil && !errors.Is(c.ctx.Err(), context.Canceled) {
		last = c.noAnswer()
	} else {
		last = c.told(last)
	}
	if c.ctx.Err() != nil {
		return ended(c.ctx, c.name, last)
	}
	return last
}

// noAnswer returns what a call reports about the store if its time ran out before any answer. That is nil
// if the caller's deadline may merely have ended during an ordinary round trip. Guard.mu is held.
func (c *call) noAnswer() error {
	g := c.guard
	if o := g.renewer.Overload(); o != nil { // Its request was queued behind the renewals.
		return c.told(&overloadError{c.name, o})
	}
	proven := g.provesOutage(c.ctx, c.line.owedSince(), silentFor)
	if !proven && c.ctx.Err() != nil {
		return nil //nolint:nilerr // The caller reports the error of the context.
	}
	return &outageError{name: c.name, address: g.address, took: time.Since(c.began), unproven: !proven}
}

func (c *call) wake() {
	select {
	case c.turn <- struct{}{}:
	default:
	}
}

// hasLimit reports whether the caller said how long to wait.
func (c *call) hasLimit() bool {
	_, deadline := c.ctx.Deadline()
	return deadline || c.wait >= 0
}

// queues reports whether c takes a place in the store's line.
func (c *call) queues() bool { return c.wait != 0 && !c.atOnce }

// request is what c asks the store for. Guard.mu is held.
func (c *call) request(owner string) Request {
	p := &c.guard.policy
	return Request{
		Name: c.name, Owner: owner, TTL: p.ttl, Label: p.label, Trace: c.trace(), Queue: c.queues(), Places: p.places,
		Keep: c.mayKeep() && c.guard.runs[c.name].n >= keepFrom-1, Floor: c.guard.floors[c.name],
	}
}

// wants reports whether r asks for what c needs. Label and trace may differ: they
// only say who asked first. A leader needs its own label, since followers find it by that.
func (c *call) wants(r Request) bool {
	p := &c.guard.policy
	return r.Owner != "" && r.TTL == p.ttl && r.Places == p.places && r.Queue == c.queues() && (!r.Keep || c.mayKeep()) &&
		(!c.plan.ownLabel || r.Label == p.label)
}
