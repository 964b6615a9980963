package guard

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"
)

// silentFor is how long a healthy store may take to answer, unless the link is slow.
const silentFor = 250 * time.Millisecond

// noteLatency records that the store has answered an acquisition after trip.
func (g *core) noteLatency(trip time.Duration) {
	previous := time.Duration(g.latency.Swap(int64(trip)))
	g.steadyLatency.Store(int64(min(cmp.Or(previous, trip), trip)))
}

// provesOutage notes that the caller with ctx gives up on an answer about name that the store has owed
// since a time. It reports whether the store has been silent for as long as a healthy one would not be:
// usual, or more on a slow link.
func (g *core) provesOutage(ctx context.Context, name string, since time.Time, usual time.Duration) bool {
	until := time.Now()
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(until) {
		until = deadline // On a busy machine the caller wakes up late, which is not the store's fault.
	}
	silence := max(until.Sub(since), g.evidence.noteWait(name, since, until))
	return silence >= max(usual, min(3*time.Duration(g.steadyLatency.Load()), answerIn))
}

// owedSince returns since when the queue has waited for the store, as opposed to a holder. Guard.mu is held.
func (q *queue) owedSince() time.Time {
	if h := q.holder; h != nil { // Its release is on the way.
		return h.began.Add(h.ended)
	}
	in := q.inquiry
	isOverdue := in.inFlight && time.Since(in.sentAt) > 3*time.Duration(q.core.steadyLatency.Load())
	mayHaveRecovered := q.obstacle == storeDown && !isOverdue
	if in.silent.IsZero() || mayHaveRecovered { // The request is about to be sent, or to be answered.
		return time.Now()
	}
	return in.silent
}

// atDeadline adds ctx's error to a failure that ctx's deadline has caused. A client that copies the deadline
// to its socket or its server has an error of its own for it, which may come before ctx's timer fires.
func atDeadline(ctx context.Context, err error) error {
	if err == nil || cutOff(ctx, err) {
		return err
	}
	isOutage := errors.Is(err, ErrUnavailable) && again(err)
	deadline, limited := ctx.Deadline()
	expired := limited && !time.Now().Before(deadline)
	mayBeTimeout := ctx.Err() == nil || errors.Is(err, os.ErrDeadlineExceeded)
	if !isOutage || !expired || !mayBeTimeout {
		return err
	}
	pause(ctx, silentFor) // This waits for the timer.
	return errors.Join(ctx.Err(), err)
}
