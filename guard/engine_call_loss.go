package guard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/optional"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// This file handles a lost lease. During the work, the renewer or MaxHold ends the lease, and the work is cancelled.
// After the work, a release may find the lease gone, and [call.lostAtRelease] decides whether that counts as a loss.

// Lose is called by the renewer when the store has refused a renewal, or when none was confirmed in time.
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

// limitHold ends c's lease after its MaxHold, if it has one, unless its work ends first.
func (c *call) limitHold() {
	d := c.guard.policy.maxHold
	if d <= 0 {
		return
	}
	c.limit = timers.AfterFunc(d, func() {
		c.lose(c.term, LostMaxHold, nil)
		c.term.Drop()
	})
}

// lose records the loss of the lease that term belongs to, and reports it to the observers. It takes Guard.mu itself.
func (c *call) lose(term *renew.Lease, reason string, err error) {
	g := c.guard
	g.mu.Lock()
	if !c.phase.holds() || term != c.term { // It may concern a former lease of c.
		g.mu.Unlock()
		return
	}
	c.loseLocked(reason, err)
	mustReport := c.phase == phaseLost && c.observed != nil
	if mustReport {
		c.observed.reporting.Add(1)
	}
	g.mu.Unlock()
	if mustReport {
		go c.reportLost() // Other calls lose their leases at the same time, and must not wait for these observers.
	}
}

// loseLocked records that c has lost its lease. It cancels the work if that has begun, and lets the next call ask for
// the name. Guard.mu is held.
func (c *call) loseLocked(reason string, err error) {
	if c.phase == phaseGranted {
		c.moveTo(phaseForfeited)
	} else {
		c.moveTo(phaseLost)
		c.lost = cmp.Or(c.aborted, &LostError{Name: c.name, Token: c.token(), Reason: reason, Err: err})
		c.interruptWork()
	}
	q := c.ensureQueue()
	if q.holder == c {
		q.serveNext()
	}
}

// interruptWork cancels all work under c's lease, with c.lost as the cause. Guard.mu is held.
func (c *call) interruptWork() {
	c.noteTrouble(c.lost) // The work around it may give up before this call returns.
	if n := c.nest.Load(); n != nil {
		n.lose(c.lost)
	}
	c.stopWork(c.lost)
	if group := c.plan.group; group != nil {
		group.cancel(c.lost)
		group.lose(c.lost)
	}
	if c.observed != nil {
		c.observed.ensureMishaps().lost = time.Since(c.began)
	}
}

// isUnderLostLease reports whether c, or any call whose work c is inside, has lost its lease.
func (c *call) isUnderLostLease() bool {
	for ; c != nil; c = c.outer {
		if c.hasLostLease() {
			return true
		}
	}
	return false
}

// hasLostLease reports whether c's lease, or another of its group, was lost during the work. It takes Guard.mu itself.
func (c *call) hasLostLease() bool {
	if c.name == tracked {
		return false
	}
	c.term.Valid() // This records a loss whose timer has not fired yet.
	if group := c.plan.group; group != nil {
		return group.lost.Err() != nil
	}
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	return c.lost != nil
}

// errRepeated marks the answer to a release whose earlier copy may have ended the lease.
var errRepeated = errors.New("guard: the release was repeated")

// lostAtRelease reports and returns the loss of a lease that its release did not find. It returns nil if the lease may
// have ended only after the work: by an earlier copy of its release, or by expiring with no cached result to store.
func (c *call) lostAtRelease(l *Lease, err error) *LostError {
	lost := &LostError{Name: c.name, Token: c.token(), Reason: LostGone}
	if known, ok := errors.AsType[*LostError](err); ok {
		lost.Reason, lost.Err = known.Reason, known.Err
	}
	ranOut := l.Value == "" && !time.Now().Before(c.term.Until())
	mayHaveEndedAfterWork := ranOut || errors.Is(err, errRepeated)
	if mayHaveEndedAfterWork && !c.takenDuringWork(l, lost.Reason) {
		return nil
	}
	c.lossFound.Store(true)
	c.report(Event{Kind: Lost, Token: lost.Token, Err: lost})
	return lost
}

// takenDuringWork reports whether the store shows a later holder that came in before c's work ended. It asks once,
// within the time limit of the release, which has given this reason for the loss.
func (c *call) takenDuringWork(l *Lease, reason string) (taken bool) {
	ended := c.began.Add(c.ended)
	ctx, cancel := context.WithDeadline(c.values(), ended.Add(c.releaseLimit(l, ended)))
	defer cancel()
	if check := c.overlapCheck.Load(); check != nil {
		callSafely("the store", func() { taken, _ = (*check)(ctx, ended) }) // Without an answer there is no proof.
		return taken
	}
	return reason == LostTaken && c.heldByAnotherBefore(ctx, ended)
}

// heldByAnotherBefore reports whether the store has a later holder than c that came in before ended.
func (c *call) heldByAnotherBefore(ctx context.Context, ended time.Time) bool {
	inspector, canInspect := As[Inspector](c.guard.store)
	ages, statesTolerance := As[optional.AgeTolerator](c.guard.store)
	if !canInspect || !statesTolerance {
		return false
	}
	var holders []State
	var tolerance time.Duration
	callSafely("the store", func() {
		tolerance = ages.AgeTolerance()
		holders, _, _ = inspector.Inspect(ctx, c.name) // Without an answer there is no proof.
	})
	return slices.ContainsFunc(holders, func(h State) bool {
		isLaterHolder := h.Token > c.token() && h.Places == 0 && !h.Rests
		datedByStore := !h.Time.IsZero() // Otherwise the age may depend on the holder's clock.
		age, _ := h.HeldFor()
		cameBefore := Until(ended, max(age-tolerance, 0)).After(time.Now()) // Until allows for the drift of the clocks.
		return isLaterHolder && datedByStore && cameBefore
	})
}
