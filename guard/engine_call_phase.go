package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file lists the phases of a call and the moves between them. It also makes the moves by which a call gets a
// lease, begins its work and ends it. Guard.mu is held throughout.

// phase is how far a call has come. Other goroutines change it, so even the caller needs Guard.mu to read it.
type phase int8

const (
	phaseNew        phase = iota // The Guard has not accepted the call. If it never does, the call stays here.
	phaseEntering                // Close waits for the call, which has no request, position or lease.
	phaseAsking                  // Its first request is not settled. It is in core.alone, or is acquisition.opener.
	phaseQueued                  // It has a position in its queue.
	phasePassedOver              // It has lost its position in an overloaded queue, and waits for its limit.
	phaseRefused                 // It ends without its work, and has nothing to release.
	phaseGranted                 // Its lease is being renewed, but its goroutine has not begun the work.
	phaseForfeited               // Its lease was lost or given up before the work could begin.
	phaseWorking                 // Its work may run, and a loss of the lease would cancel it.
	phaseLost                    // Its lease is over, and its work is cancelled but has not ended.
	phaseTracked                 // It is running work without a lock, see [Guard.Track].
	phaseDone                    // Its work has ended or will never run. Any lease is handed off, kept or released.
)

// seeks reports whether the call waits for a lease, from its first request or from its queue.
func (p phase) seeks() bool { return p == phaseAsking || p == phaseQueued }

// holds reports whether the call has a lease that it has neither lost nor begun to release.
func (p phase) holds() bool { return p == phaseGranted || p == phaseWorking }

// move is a change of phase.
type move struct{ from, to phase }

// moves lists every move, with the functions that make it. The tests of this package reach each one, fail at any
// other, and compare the list with the diagram in docs/architecture.md.
var moves = []move{
	// A call for a free lock makes these.
	{phaseNew, phaseEntering},    // enter
	{phaseEntering, phaseAsking}, // enter
	{phaseAsking, phaseGranted},  // hold
	{phaseGranted, phaseWorking}, // begin
	{phaseWorking, phaseDone},    // end, giveUp

	// The call takes a lease that the Guard has kept.
	{phaseEntering, phaseGranted}, // hold

	// The call waits.
	{phaseEntering, phaseQueued}, // queue.add
	{phaseAsking, phaseQueued},   // queue.add
	{phaseQueued, phaseGranted},  // hold

	// The call goes without the lock.
	{phaseEntering, phaseRefused}, // giveUp
	{phaseAsking, phaseRefused},   // settleFirst, giveUp
	{phaseQueued, phaseRefused},   // queue.dismiss

	// The call could not finish before its deadline.
	{phaseQueued, phasePassedOver},  // queue.passOverLateCalls
	{phasePassedOver, phaseRefused}, // giveUp

	// The lease ends before the work begins.
	{phaseGranted, phaseForfeited},  // loseLocked
	{phaseForfeited, phaseEntering}, // discardLease

	// The lease ends during the work.
	{phaseWorking, phaseLost}, // loseLocked
	{phaseLost, phaseDone},    // end, giveUp

	// The caller's goroutine exits after its turn has come.
	{phaseGranted, phaseDone},   // giveUp
	{phaseForfeited, phaseDone}, // giveUp

	// The work has no lock.
	{phaseNew, phaseTracked},  // track
	{phaseTracked, phaseDone}, // untrack
}

// onMove is nil, except that the tests of this package set it before the first call.
var onMove func(*call, move)

// moveTo is the only way to change a call's phase.
func (c *call) moveTo(next phase) {
	if onMove != nil {
		onMove(c, move{c.phase, next})
	}
	c.phase = next
}

// accept makes c the first holder of a new grant.
func (c *call) accept(l *Lease) {
	c.guard.reachFloor(c.name, l.Token)
	c.lease, c.handOffs, c.firstToken = *l, 0, l.Token
	if l.Places > 0 {
		c.firstToken = 0 // Shared holders have no order, and so no token.
	}
}

// hold starts to renew c's lease, which lasts for t.
func (c *call) hold(t renew.Term, now renew.Moment) {
	c.moveTo(phaseGranted)
	c.waited = now.Sub(c.began)
	if c.term == nil {
		c.term = &c.firstTerm
	} else {
		c.term = &renew.Lease{} // The renewer may still report on the forfeited one.
	}
	c.guard.renewer.Add(c.ctx, c.term, c, c.guard.policy.ttl, t, now)
}

// begin marks the point from which a loss of the lease cancels c's work.
func (c *call) begin() {
	c.moveTo(phaseWorking)
	c.owner = c.lease.Owner
	c.guard.addWorking(c)
}

// end marks the end of c's work, whose context ends before the next holder may start.
func (c *call) end(now time.Time) {
	c.moveTo(phaseDone)
	c.ended = now.Sub(c.began)
	c.finishBlocking()
	c.stopWork(nil)
}
