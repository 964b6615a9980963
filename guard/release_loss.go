package guard

import (
	"context"
	"errors"
	"slices"
	"time"
)

// This file decides whether a lease that its release did not find was lost during the work.

// errRepeated marks the answer to a release whose earlier copy may have ended the lease.
var errRepeated = errors.New("guard: the release was repeated")

// lostAtRelease returns nil if the lease may have ended only after the work: by an earlier copy of its release, or by
// running out with no value to leave.
func (c *call) lostAtRelease(l *Lease, err error) *LostError {
	lost := &LostError{Name: c.name, Token: c.token(), Reason: LostGone}
	if known, ok := errors.AsType[*LostError](err); ok {
		lost.Reason, lost.Err = known.Reason, known.Err
	}
	ranOut := l.Value == "" && !time.Now().Before(c.term.Until())
	if ranOut || errors.Is(err, errRepeated) {
		overlapped := lost.Reason == LostTaken && c.takenDuringWork(l)
		if !overlapped {
			return nil
		}
	}
	c.tell(Event{Kind: Lost, Token: lost.Token, Err: lost})
	return lost
}

// takenDuringWork reports whether the store shows a later holder that came in before c's work ended. It asks once,
// within the time limit of the release.
func (c *call) takenDuringWork(l *Lease) bool {
	inspector, canInspect := As[Inspector](c.guard.store)
	ages, statesTolerance := As[interface{ AgeTolerance() time.Duration }](c.guard.store)
	if !canInspect || !statesTolerance {
		return false
	}
	ended := c.began.Add(c.ended)
	ctx, cancel := context.WithDeadline(c.values(), ended.Add(c.releaseLimit(l, ended)))
	defer cancel()
	var holders []State
	var tolerance time.Duration
	contain("the store", func() {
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
