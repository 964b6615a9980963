package guard

import (
	"context"
	"errors"
	"time"
)

// This file decides what a call reports when its wait ends without a lease: a holder, an outage, or only
// the end of its context. Guard.mu is held.

// minSilence is how long a healthy store may take to answer, unless the link is slow.
const minSilence = 250 * time.Millisecond

// waitError returns the error of a call whose wait is over. last is the store's last answer, or nil. keptOut
// is the result of [waiter.wasKeptOut], and false for a call that was never queued.
func (q *queue) waitError(d *demand, last error, keptOut bool) error {
	if last == nil && !errors.Is(d.ctx.Err(), context.Canceled) {
		last = q.noAnswer(d, keptOut)
	} else {
		last = d.errorFor(last)
	}
	if d.ctx.Err() != nil {
		return ended(d.ctx, d.name, last)
	}
	return last
}

// noAnswer returns what a call reports if its time ran out while the store owed an answer. That is nil if
// nobody has kept the call out, and its deadline may merely have ended during an ordinary round trip.
func (q *queue) noAnswer(d *demand, keptOut bool) error {
	g := d.guard
	if o := g.renewer.Overload(); o != nil { // Its request was queued behind the renewals.
		return d.errorFor(&overloadError{d.name, o})
	}
	usual := minSilence
	if keptOut { // A brief stall is not the reason for a wait that was mostly spent behind others.
		usual = min(max(minSilence, time.Since(d.began)/2), tryLimit)
	}
	proven := g.health.Unanswered(d.ctx, d.name, q.owedSince(), usual)
	if !proven && keptOut {
		return d.heldBy(State{Name: d.name})
	}
	if !proven && d.ctx.Err() != nil {
		return nil //nolint:nilerr // The caller reports the error of the context.
	}
	return &outageError{name: d.name, address: g.health.Server(d.name), took: time.Since(d.began), unproven: !proven}
}

// owedSince returns since when the queue has waited for the store, as opposed to a holder.
func (q *queue) owedSince() time.Time {
	if h := q.holder; h != nil { // Its release is on the way.
		return h.began.Add(h.ended)
	}
	acq := q.acquisition
	isOverdue := acq.inFlight && q.core.health.IsLate(acq.sentAt)
	mayHaveRecovered := q.obstacle == storeDown && !isOverdue
	if acq.silent.IsZero() || mayHaveRecovered { // The request is about to be sent, or to be answered.
		return time.Now()
	}
	return acq.silent
}

// knownHolder describes the holder for d. It returns nil if none is known to have kept d out.
func (q *queue) knownHolder(d *demand) *HeldError {
	if h := q.holder; h != nil {
		ended := h.began.Add(h.ended)
		onlyReleasing := q.isReleasing() && (!d.began.Before(ended) || time.Since(ended) >= minSilence)
		if onlyReleasing {
			return nil
		}
		return d.heldBy(q.holderState())
	}
	acq := q.acquisition
	held, refused := errors.AsType[*HeldError](acq.answer)
	outdated := !acq.silent.IsZero() && acq.silent.Before(d.began) // The store has been silent for all of d's time.
	if refused && !outdated {
		state := held.State
		state.RetryIn = max(0, state.RetryIn-time.Since(acq.answeredAt))
		return d.heldBy(state)
	}
	return nil
}
