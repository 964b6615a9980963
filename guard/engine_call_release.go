package guard

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// This file ends a lease that the fast path has not: it hands it off, keeps it or releases it. It also decides
// whether a lease that its release did not find was lost during the work.

const defaultReleaseLimit = 2 * time.Second // without ReleaseWithin

// endLease carries out the action for a lease whose work has ended now, if [call.releaseAlone] has not.
func (c *call) endLease(workErr error, now time.Time, stood, renewed bool) error {
	g := c.guard
	g.mu.Lock()
	q := c.ensureQueue()
	if g.policy.minHold > 0 {
		c.applyMinHold()
	}
	cutByShutdown := c.aborted != nil && (c.exit != exitSucceeded || c.plan.caches)
	found := (!stood || cutByShutdown) && c.phase == phaseWorking
	if found { // The renewer was about to say so, or Shutdown has cancelled the work.
		c.loseLocked(LostDeadline, nil)
	}
	c.end(now)
	q.recordTurn(c)
	if q.holder == c { // The lease may be handed off.
		q.passOverLateCalls()
	}
	lease := c.lease
	lease.Waiters = lease.Waiters || q.kept != nil && q.kept.wanted
	if d := c.coolDown; d != nil && (c.lost == nil || d.value == "") { // After a loss others may have stored a newer value.
		lease.Rest, lease.Value = d.left(), d.value
	}
	f, background := c.leaseFacts(renewed).action()
	switch f {
	case actionUndo:
		g.undoLocked(lease, now)
	case actionHandOff:
		q.handOff(c, q.first(), c.term.Term())
	case actionKeepIdle:
		q.keepIdle(c)
	case actionRenewToKeep, actionRelease:
		if lease.Waiters && q.holder == c && q.waiting.Len() > 0 {
			q.serveNext() // The next call can only queue behind those at the store, so it need not wait for the answer.
		}
		if c.asyncRelease = background; background {
			lease := lease // Only this copy escapes to the heap.
			g.backgroundLocked(func() { _ = c.conclude(workErr, &lease, c.keepOrRelease(&lease, now, f == actionRenewToKeep)) })
			g.mu.Unlock()
			runtime.Gosched() // the release goes out first, also on the only processor
			return workErr
		}
		g.mu.Unlock()
		return c.conclude(workErr, &lease, c.keepOrRelease(&lease, now, f == actionRenewToKeep))
	}
	g.mu.Unlock()
	if found {
		c.report(Event{Kind: Lost, Token: c.lost.Token, Err: c.lost})
	} else if f == actionHandOff {
		c.reportHandOff()
	}
	return c.result(workErr, c.lost, nil)
}

// leaseFacts gathers the facts about c's lease. Guard.mu is held.
func (c *call) leaseFacts(renewed bool) leaseFacts {
	q, next := c.queue, c.queue.first()
	return leaseFacts{
		lost: c.lost != nil, shared: c.lease.Places > 0, renewed: renewed, panicked: c.exit == exitNone, closing: q.core.idle != nil,
		private:  c.plan.ownLease || c.coolDown != nil || c.writes != nil && c.writes.unconfirmed > 0,
		reusable: (next != nil || q.kept != nil) && q.reusable(c),
		waiting:  next != nil, suitsNext: next != nil && next.wait != 0 && c.canHandOffTo(next),
		mayKeep: c.mayKeep(), kept: q.kept != nil, hot: c.mayKeep() && q.hot(c), async: c.guard.policy.releaseWithin == 0,
	}
}

// keepOrRelease keeps or releases the lease, and then lets the next call of the queue ask.
func (c *call) keepOrRelease(l *Lease, now time.Time, toKeep bool) (err error) {
	g, kept, handedOn := c.guard, false, false
	g.mu.Lock()
	err = errExited
	defer func() {
		if !kept {
			c.vacate(l, now, err)
		}
		if g.mu.Unlock(); handedOn {
			c.reportHandOff()
		}
	}()
	if toKeep {
		if kept, handedOn = c.renewToKeep(*l, now); kept {
			return nil
		}
	}
	if d := c.coolDown; d != nil && d.release != nil {
		g.unlocked(func() { err = d.release(c.listenForWaiters(c.ctx), c, *l, d) })
		return err
	}
	return c.release(l, now, time.Now())
}

var errExited = errors.New("guard: the release called runtime.Goexit")

// conclude returns the error of a call whose release of l has ended with err.
func (c *call) conclude(workErr error, l *Lease, err error) error {
	lost, err := c.judgeRelease(l, err)
	return c.result(workErr, lost, err)
}

// judgeRelease separates a lost lease from a failed release, and notifies the observers of either.
func (c *call) judgeRelease(l *Lease, err error) (*LostError, error) {
	if errors.Is(err, ErrLost) {
		return c.lostAtRelease(l, err), nil
	}
	if err != nil {
		c.report(Event{Kind: ReleaseFailed, Token: c.token(), Err: err})
	}
	return nil, err
}

// releaseLimit is how long a call may spend on giving l back after its work, which ended at began.
// Nobody waits for long beyond the end of the lease.
func (c *call) releaseLimit(l *Lease, began time.Time) time.Duration {
	return min(cmp.Or(c.guard.policy.releaseWithin, defaultReleaseLimit), max(l.Until.Sub(began), defaultReleaseLimit))
}

// answerWithin is how long one request of those may take: a quarter of the limit or half a second,
// unless the link is slower. In a burst it gets all the time, since a copy would only be queued.
func (c *call) answerWithin(l *Lease, began, now time.Time) time.Duration {
	within := c.releaseLimit(l, began)
	left := within - now.Sub(began)
	if c.guard.releasing.Full() {
		return left
	}
	return min(c.guard.health.Limit(max(within, defaultReleaseLimit)/4), left)
}

// releaseAgain repeats a release that has failed with err. It also returns when the last copy was sent.
func (c *call) releaseAgain(l *Lease, began time.Time, err error) (sent time.Time, _ error) {
	for pause := 5 * time.Millisecond; !released(err) && c.answerWithin(l, began, time.Now()) > pause; pause *= 2 {
		time.Sleep(pause)
		sent = time.Now()
		ctx, cancel := context.WithTimeout(c.listenForWaiters(c.values()), c.answerWithin(l, began, sent))
		err = c.guard.store.Release(ctx, l.withCoolDownLeft(began))
		if cancel(); errors.Is(err, ErrLost) && !forced(err) {
			return sent, errors.Join(errRepeated, err)
		}
	}
	return sent, err
}

// result tells the observers how the call ended, and returns the error of the call.
func (c *call) result(workErr error, lost *LostError, releaseErr error) error {
	c.reportEnd(lost, releaseErr)
	switch {
	case lost == nil, errors.Is(workErr, lost):
		return workErr
	case workErr == nil:
		return lost
	}
	return errors.Join(workErr, lost)
}

// canHandOffTo reports whether next can do with a lease that was granted to c. Guard.mu is held.
func (c *call) canHandOffTo(next *call) bool {
	a, b := &c.guard.policy, &next.guard.policy
	return a.ttl == b.ttl && a.label == b.label && !a.fair && !b.fair && !c.lease.Fair && a.permits+b.permits == 0 &&
		!next.plan.ownLease && (c.queue.kept == nil || next.mayKeep())
}

// renewToKeep renews the lease of c, whose work is done, in place of releasing it. It reports
// whether that was confirmed, and nobody else wants the name; and whether the next call of the
// queue has the lease already. It asks for KeptTTL at most, since a process may die while it
// keeps a name; the renewer asks for the TTL if work takes longer.
//
// An answer may come so late that others have had the name meanwhile. It keeps nothing, since
// the first third of the new term is over by then. Guard.mu is held, except during the request.
func (c *call) renewToKeep(lease Lease, now time.Time) (kept, handedOn bool) {
	g, q := c.guard, c.queue
	ctx, cancel := context.WithTimeout(c.values(), c.answerWithin(&lease, now, time.Now()))
	defer cancel()
	lease.TTL, lease.Token = min(lease.TTL, KeptTTL), c.token()+KeptTokens
	asked := renew.Now()
	var err error
	g.unlocked(func() { lease, err = g.store.Renew(ctx, lease) })
	if err != nil || lease.Waiters || g.idle != nil || q.holder != c {
		return false, false
	}
	lease.TTL = c.lease.TTL // what the next renewal asks for
	c.lease = lease
	g.noteStreak(q.name, streak{lease.Token, keepFrom})
	q.keepFor(renew.Term{Asked: asked, Until: lease.Until}, lease.Wanted)
	switch f, _ := c.leaseFacts(false).action(); f {
	case actionHandOff:
		q.handOff(c, q.first(), q.kept.term)
		return true, true
	case actionKeepIdle:
		q.keepIdle(c)
		return true, false
	}
	return false, false
}

// applyMinHold turns what is left of the minimum into the cool-down of c's release.
// Guard.mu is held.
func (c *call) applyMinHold() {
	if c.plan.settles != nil {
		return
	}
	// The release rounds down to whole milliseconds, which must not shorten the minimum.
	const roundUp = time.Millisecond - time.Nanosecond
	if until := c.began.Add(c.waited + c.guard.policy.minHold); time.Now().Before(until) {
		c.coolDown = &coolDown{from: renew.Now(), length: time.Until(until) + roundUp}
	}
}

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
	c.report(Event{Kind: Lost, Token: lost.Token, Err: lost})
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
