package guard

import (
	"container/list"
	"context"
	"fmt"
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

	has      bool        // it has its lease, and somebody to give it back
	returned bool        // the work has returned
	counted  bool        // in core.busy
	atOnce   bool        // refused without a wait, or with a short one that it did not ask for
	limit    *time.Timer // of MaxHold

	// Guard.mu
	line     *line
	place    *list.Element // in the line; nil unless it waits
	turn     chan struct{} // has room for one: the wait is over
	err      error         // why it ended without a lease
	attempts int32
	nth      int32 // holder of the grant in this process, from 0

	coolDown *coolDown // nil for none
	writes   *writes   // nil before the first one

	lease  Lease
	first  fence.Token   // the token of the first holder
	waited time.Duration // from began to the grant
	ended  time.Duration // from began to the end of the work
	begun  bool          // the work may have begun
	done   bool          // the lease is given back, or being given back
	lost   *LostError
	again  bool // the lease was lost before the work could begin
	stale  bool // a storage refused the token

	aborted *LostError // Shutdown has cancelled the work with this cause, while the lease still stands.
}

// token is c's own; a grant has one for each of its holders.
func (c *call) token() fence.Token {
	if c.first == 0 {
		return 0
	}
	return c.first + fence.Token(c.nth)
}

// acquire returns a call that has its lease. If it fails the observers have been notified.
func acquire(ctx context.Context, n Name, wait time.Duration, p *plan) (*call, error) {
	if n.guard == nil {
		return nil, n.check()
	}
	c := &call{guard: n.guard, name: n.name, ctx: ctx, began: time.Now(), wait: wait, plan: p, outer: enclosing(ctx)}
	defer c.giveUp()
	c.observe()
	err := n.check()
	switch _, nested := callOf(c.ctx, c.guard.core, c.name); {
	case err != nil:
	case c.ctx.Err() != nil:
		err = ended(c.ctx, c.name, nil)
	case nested:
		err = fmt.Errorf("%w: %q", ErrNested, c.name)
	default:
		c.work, c.cancel = context.WithCancelCause(c.ctx)
		err = c.take()
	}
	if err != nil {
		c.noteEnd(err)
		c.tellRefused(err)
		return nil, err
	}
	c.has = true
	return c, nil
}

// run calls fn under c's lease and gives the lease back, also during a panic or Goexit.
func (c *call) run(fn func(context.Context) error) (err error) {
	defer func() { err = c.finish(err) }()
	err = fn((*work)(c))
	c.returned = true
	return err
}

// giveUp is the end of a call that has no lease to give back. An observer or a layer
// may have called runtime.Goexit, as a test that fails does: then it may stand in its
// line, ask for the others or have the lease, and nobody will take care of that.
func (c *call) giveUp() {
	if c.has {
		return
	}
	if c.cancel != nil {
		c.cancel(nil)
	}
	g, l := c.guard, c.line
	if l != nil {
		if c.lease.Owner != "" {
			c.term.Drop()
		}
		g.mu.Lock()
		switch {
		case c.place != nil:
			l.remove(c)
		case l.inquiry != nil && l.inquiry.opener == c:
			l.inquiry.opener, l.inquiry.known = nil, true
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
	delete(g.working, c)
	g.leaveLocked()
}

// take returns once c has its lease and its work can begin.
func (c *call) take() error {
	for {
		opens, err := c.guard.join(c)
		if err == nil && opens {
			opens, err = c.line.open(c)
		}
		if err == nil && !opens {
			err = c.await()
		}
		if err != nil {
			return err
		}
		if begun, err := c.begin(); begun || err != nil {
			return err
		}
	}
}

// await returns once c's wait in the line is over.
func (c *call) await() error {
	if c.turn == nil { // it has the lease that the line kept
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
