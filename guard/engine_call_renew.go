package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file renews a call's lease when the renewer asks for it. With [call.Lose], these methods make a call a
// [renew.Holder]. Each takes Guard.mu itself.

// Renew asks the store for another term. over means that the lease has ended, so that no further attempt can help.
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
	g.enterLocked() // Close waits for the answer.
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
	if c.lease.Owner != old.Owner { // The call has another lease by now.
		return t, true, ErrLost
	}
	if c.phase != phaseDone { // Otherwise the release is reading it.
		c.noteWaiters()
		l.TTL = c.lease.TTL
		c.lease = l
	}
	return renew.Term{Asked: asked, Until: l.Until}, false, nil
}

// Renewed reports a renewal to the observers. It is called after each that has left the lease standing.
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
	c.observed.granted.Wait()
	if c.observed.refused {
		return
	}
	e := Event{Kind: Renewed, Token: c.token(), Err: err}
	if err != nil {
		e.Kind = RenewFailed
	}
	c.report(e)
}
