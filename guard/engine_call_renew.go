package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file is a call as the renewer sees it, and the ways in which its lease is lost during the work.

// limitHold ends c's lease after d, unless its work ends first.
func (c *call) limitHold(d time.Duration) {
	c.limit = time.AfterFunc(d, func() {
		c.lose(c.term, LostMaxHold, nil)
		c.term.Drop()
	})
}

// Renew asks the store for another term. It makes c a renew.Holder, as do the two
// methods below it.
func (c *call) Renew(ctx context.Context) (t renew.Term, over bool, err error) {
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if !c.phase.holds() {
		return t, true, ErrLost
	}
	if g.stage == expiring {
		return t, false, ErrClosed
	}
	g.enterLocked() // Close waits for the answer
	defer g.leaveLocked()
	old, asked := c.lease, renew.Now()
	if d := c.coolDown; d != nil && d.value == "" {
		old.TTL = max(old.TTL, d.left().Truncate(time.Millisecond))
	}
	var l Lease
	g.unlocked(func() { l, err = g.store.Renew(ctx, old) })
	if err != nil {
		return t, errors.Is(err, ErrLost), err
	}
	g.health.Answered(c.name)
	if c.lease.Owner != old.Owner { // c has another lease by now
		return t, true, ErrLost
	}
	if c.phase != phaseDone { // Otherwise the release is reading it.
		c.noteWaiters()
		l.TTL = c.lease.TTL
		c.lease = l
	}
	return renew.Term{Asked: asked, Until: l.Until}, false, nil
}

// Lose is called when the lease is over.
func (c *call) Lose(term *renew.Lease, err error) {
	var known *LostError
	switch {
	case errors.As(err, &known):
		c.lose(term, known.Reason, nil)
	case errors.Is(err, ErrLost):
		c.lose(term, LostGone, nil)
	case err == nil:
		c.lose(term, LostDeadline, c.guard.silenceAdvice(term))
	default:
		c.lose(term, LostDeadline, err)
	}
}

// lose ends the work's context, and lets the next call of the queue ask for the name.
func (c *call) lose(term *renew.Lease, reason string, err error) {
	g := c.guard
	g.mu.Lock()
	if !c.phase.holds() || term != c.term { // It may concern a former lease of c.
		g.mu.Unlock()
		return
	}
	c.loseLocked(reason, err)
	tell := c.phase == phaseLost && c.observed != nil
	if tell {
		c.observed.reporting.Add(1)
	}
	g.mu.Unlock()
	if tell {
		go c.reportLost() // others lose their leases at the same time, and must not wait for observers
	}
}

// Renewed is called after each renewal that left the lease standing.
func (c *call) Renewed(err error) {
	if c.observed == nil {
		return
	}
	g := c.guard
	g.mu.Lock()
	over := !c.phase.holds()
	if !over {
		c.observed.reporting.Add(1)
	}
	g.mu.Unlock()
	if over {
		return
	}
	defer c.observed.reporting.Done()
	<-c.observed.granted
	if c.observed.refused {
		return
	}
	e := Event{Kind: Renewed, Token: c.token(), Err: err}
	if err != nil {
		e.Kind = RenewFailed
	}
	c.report(e)
}
