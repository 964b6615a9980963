package guard

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// demand is what a caller wants: which lease, and how long it waits for it. It is all that a [waiter] sees
// of its call. It knows no phase, queue or lease.
type demand struct {
	// These are set before the call leaves phaseNew. From then on any goroutine may read them.
	guard *Guard          // It has the call's options.
	name  string          // It is the name of the lock.
	ctx   context.Context // It is the caller's context, as the observers have changed it.
	began time.Time       // The call was made then, and its limits count from then.
	plan  *plan           // It has what the operation asks for beside the options.

	// Guard.mu protects these. They no longer change once the call works or is refused.
	wait     time.Duration // The call waits this long for a holder to leave: -1 is no limit, and 0 is not at all.
	atOnce   bool          // Its ErrHeld counts as a refusal and not as a timeout, see [queue.join] and [demand.waitForKeeper].
	delayed  bool          // It does not wait for a holder, and the store has answered that it delays its grants.
	attempts int32         // This many requests were sent for the call.
}

// request returns what d asks the store for. Guard.mu is held.
func (d *demand) request(owner string) Request {
	g := d.guard
	expectsToKeep := d.mayKeep() && g.streaks[d.name].n >= keepFrom-1
	return Request{
		Name:   d.name,
		Owner:  owner,
		TTL:    g.policy.ttl,
		Label:  g.policy.label,
		Trace:  d.trace(),
		Queue:  d.queues(),
		Places: g.policy.permits,
		Keep:   expectsToKeep,
		Peek:   d.plan.settles != nil,
		Floor:  g.floors[d.name],
	}
}

// trace returns Request.Trace for d.
func (d *demand) trace() string {
	if d.plan.tagged {
		return traceTag + cmp.Or(strings.TrimPrefix(traceOf(d.ctx), "00-"), "--")
	}
	return traceOf(d.ctx)
}

// queues reports whether d takes a position in the store's queue.
func (d *demand) queues() bool { return d.wait != 0 && !d.atOnce }

// mayKeep reports whether d's options allow that its lease outlasts its work.
func (d *demand) mayKeep() bool {
	p := &d.guard.policy
	servesOneCall := p.fair || p.permits > 0 || d.plan.ownLease
	return p.keep > 0 && !servesOneCall
}

// wants reports whether r asks for what d needs. Label and trace may differ: they
// only say who asked first. A leader needs its own label, since followers find it by that.
func (d *demand) wants(r Request) bool {
	if r.Owner == "" {
		return false
	}
	p := &d.guard.policy
	sameKind := r.TTL == p.ttl && r.Places == p.permits && r.Queue == d.queues()
	keepSuits := !r.Keep || d.mayKeep()
	labelSuits := !d.plan.ownLabel || r.Label == p.label
	return sameKind && keepSuits && labelSuits
}

// storeTimeout returns how long the store may take to answer, counted from d.began.
func (d *demand) storeTimeout() time.Duration {
	if d.wait == 0 {
		return max(tryLimit, d.plan.outage)
	}
	if d.waitsLongerForStore() {
		return tryLimit
	}
	return d.wait
}

// waitsLongerForStore reports whether d's wait limits only its wait for a holder. A grant at the end of a shared wait would
// otherwise be followed by a false outage.
func (d *demand) waitsLongerForStore() bool {
	isShort := d.wait > 0 && d.wait < tryLimit
	return d.plan.sharesWait && isShort
}

// attemptTimeout returns how long a request may go unanswered before it is sent again. A plan's own limit grows with
// the store's latency and with the time already spent, since one request may take several round trips.
func (d *demand) attemptTimeout() time.Duration {
	if d.plan.attemptTimeout == 0 {
		return requestTimeout
	}
	return d.guard.health.Limit(min(d.plan.attemptTimeout+time.Since(d.began), requestTimeout))
}

// givesUpAfter reports whether d goes without the lease after a refusal or an outage.
func (d *demand) givesUpAfter(answer error) bool {
	waitsForStore := d.plan.outage > 0 && !errors.Is(answer, ErrHeld)
	waits := d.wait != 0 || waitsForStore || isDelay(answer)
	return !waits || d.settledBy(answer)
}

// isExtendedBy reports whether answer gives d the delayLimit in place of the tryLimit.
func (d *demand) isExtendedBy(answer error) bool { return d.wait == 0 && isDelay(answer) }

// isDelay reports whether the store has answered that it will grant again in a moment, see [Store].
func isDelay(answer error) bool {
	var failure interface{ Delayed() bool }
	return errors.Is(answer, ErrUnavailable) && errors.As(answer, &failure) && failure.Delayed()
}

// settledBy reports whether answer shows a cool-down that is all that the caller needs.
func (d *demand) settledBy(answer error) bool {
	held, ok := errors.AsType[*HeldError](answer)
	return ok && d.plan.settles != nil && d.plan.settles(held.State)
}

// waitForKeeper gives a short wait to a call that has none, if a kept lease has refused it. The holder
// releases such a lease now, unless work is running under it.
func (d *demand) waitForKeeper(held *HeldError) {
	hasOwnWait := d.wait != 0 || d.plan.outage > 0
	if !held.Kept || hasOwnWait {
		return
	}
	trip := time.Since(d.began)
	d.wait, d.atOnce = min(trip+max(keptWait, 4*trip), tryLimit), true
}

// exceedsMaxWaiters reports whether MaxWaiters forbids d to wait for a holder behind so many others.
func (d *demand) exceedsMaxWaiters(ahead int) bool {
	most := d.guard.policy.maxWaiters
	return most > 0 && ahead >= most
}

// workDeadline returns the time by which d's work must be done. If it returns false, d is never passed over, and its
// turn says nothing about other calls.
func (d *demand) workDeadline() (time.Time, bool) {
	if !d.plan.expendable || !d.queues() || d.guard.policy.fair {
		return time.Time{}, false
	}
	deadline, limited := d.ctx.Deadline()
	return deadline, limited && !runs.IsJobLock(d.ctx, d.name)
}

// errorFor turns an answer of the store into an error of d, with the time that d has spent.
func (d *demand) errorFor(answer error) error {
	if held, refused := errors.AsType[*HeldError](answer); refused {
		return d.heldBy(held.State)
	}
	if shouldAskAgain(answer) {
		return d.guard.outage(d.name, d.began, answer)
	}
	return answer
}

// heldBy returns the error of a call that holder has kept out.
func (d *demand) heldBy(holder State) *HeldError {
	return &HeldError{State: holder, Waited: time.Since(d.began), Attempts: int(d.attempts)}
}

// closedError returns the error of a call whose wait Close or Shutdown has ended.
func (d *demand) closedError() error { return &endedError{d.name, []error{ErrClosed}} }
