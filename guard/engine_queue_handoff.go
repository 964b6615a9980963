package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file decides what happens to a lease after its work, and hands it off: the next call of the queue then begins
// under the same lease with the next token, without a request. [call.endLease] gathers the facts and carries out the
// decision, and [call.renewToKeep] does so again after its renewal. Guard.mu is held.

// leaseAction is what happens to a lease after its work.
type leaseAction int8

const (
	actionRelease     leaseAction = iota // Release it at the store.
	actionUndo                           // It is lost: remove what may be left of it, in the background.
	actionHandOff                        // Hand it to the next call of this process.
	actionKeepIdle                       // Keep it for a later call, without a request.
	actionRenewToKeep                    // Renew it in order to keep it.
)

// leaseFacts has all that decides the action for a lease.
type leaseFacts struct {
	lost      bool // It has ended during the work.
	private   bool // A cool-down, an unconfirmed write or the plan ties it to this call.
	shared    bool // It is one permit of several.
	renewed   bool // A renewal was sent, so its end at the store is uncertain.
	panicked  bool // The process may be about to end.
	closing   bool // Close or Shutdown has been called.
	reusable  bool // It is young enough, and has a token left, for another call.
	waiting   bool // A call of this process waits.
	suitsNext bool // That call can use a lease with these options.
	mayKeep   bool // The options allow keeping it.
	kept      bool // It is already kept.
	hot       bool // The name is used for short work again and again, by this process only.
	async     bool // The options ask not to wait for the release.
}

// action chooses what happens to the lease. It also reports whether the request for that may outlast the call.
func (f leaseFacts) action() (_ leaseAction, background bool) {
	reuse := !f.private && !f.shared && !f.renewed && !f.closing
	keep := reuse && f.mayKeep && !f.panicked
	// A permit is not released in the background: the queue does not track it, so it would keep the next call out.
	background = f.async && !f.panicked && !f.private && !f.shared
	switch {
	case f.lost:
		return actionUndo, true
	case reuse && f.reusable && f.suitsNext:
		return actionHandOff, false
	case keep && f.reusable && f.kept && !f.waiting:
		return actionKeepIdle, false
	case keep && f.hot:
		return actionRenewToKeep, background
	}
	return actionRelease, background
}

const (
	handOffWindow = 50 * time.Millisecond // Waiters at the store wait no longer than this and one piece of work.
	maxHandOffs   = 20                    // More hand-offs would save round trips, and let them wait longer.
)

// reusable reports whether another call can begin on c's lease. The limits protect waiters at the
// store, and the next holder, which expects most of its TTL.
func (q *queue) reusable(c *call) bool {
	if k := q.kept; k != nil {
		return !k.wanted && q.core.idle == nil && q.core.floors[q.name] == 0 &&
			c.token()+1 < c.lease.Token+TokensPerGrant && k.term.Young() > 0
	}
	return c.handOffs < maxHandOffs && time.Since(c.lease.Since) < min(handOffWindow, c.lease.Until.Sub(c.lease.Since)/4)
}

// handOff lets next begin with c's lease, which lasts for t.
func (q *queue) handOff(c, next *call, t renew.Term) {
	next.lease, next.firstToken, next.handOffs = c.lease, c.firstToken, c.handOffs+1
	if q.kept != nil { // maxHandOffs does not apply to a kept lease, so its hand-offs are not counted.
		next.firstToken, next.handOffs = c.token()+1, 0
	}
	if c.observed != nil {
		c.observed.successor = next.trace()
	}
	if next.phase == phaseQueued {
		q.dismiss(next, nil)
	}
	q.hold(next, t)
}
