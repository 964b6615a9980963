package guard

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file adds up how long observed calls have waited for the store rather than for a holder, for [Outcome]. Such a wait
// begins with the first request that fails or stays unanswered, and ends with the next grant or refusal.

// isOutage reports whether the store was unreachable while it owed an answer from since until now. failure is its last
// error, or nil if it was only silent.
func isOutage(since, now time.Time, failure error) bool {
	return failure != nil || now.Sub(since) >= tryLimit
}

// noteOutage counts c's part of the time since which the store has owed an answer, if that was an outage. Guard.mu is held.
func (c *call) noteOutage(since, now time.Time, failure error) {
	if c.observed == nil || !isOutage(since, now, failure) {
		return
	}
	if failure == nil {
		failure = c.guard.outage(c.name, since, nil)
	}
	met := c.observed.ensureMishaps()
	from := latest(latest(since, c.began), met.outageEnd)
	met.outage += max(now.Sub(from), 0)
	met.outageErr, met.outageEnd = failure, now
}

// ReportOutage implements [scope.Reporter]. It takes Guard.mu itself.
func (w *work) ReportOutage(earlier scope.Outage) {
	if w.observed == nil {
		return
	}
	w.guard.mu.Lock()
	defer w.guard.mu.Unlock()
	met := w.observed.ensureMishaps()
	met.outage, met.outageErr = met.outage+earlier.Length, cmp.Or(met.outageErr, earlier.Err)
}

// owedAnswer returns since when the store has owed q a grant or a refusal, and its last failure in that time. The time is
// zero if it owes none. Guard.mu is held.
func (q *queue) owedAnswer() (since time.Time, failure error) {
	acq := q.acquisition
	switch {
	case acq == nil:
		return time.Time{}, nil
	case q.obstacle == storeDown:
		return acq.silent, acq.answer
	}
	return acq.silent, nil
}

// endOutage counts an outage for all calls of q. Call it when the store has answered, before that is recorded. Guard.mu is held.
func (q *queue) endOutage() {
	since, failure := q.owedAnswer()
	now := time.Now()
	if since.IsZero() || !isOutage(since, now, failure) {
		return
	}
	if opener := q.acquisition.opener; opener != nil {
		opener.noteOutage(since, now, failure)
	}
	for e := q.waiting.Front(); e != nil; e = e.Next() {
		e.Value.(*call).noteOutage(since, now, failure)
	}
}

// leaveOutage counts the present outage, if there is one, for a call whose wait ends with err or with a lease. Guard.mu is held.
func (q *queue) leaveOutage(c *call, err error) {
	if c.observed == nil {
		return
	}
	since, failure := q.owedAnswer()
	if since.IsZero() {
		return
	}
	if failure == nil && errors.Is(err, ErrUnavailable) && !fromOwnLimit(err) { // Try gives up just before the second is over.
		failure = err
	}
	c.noteOutage(since, time.Now(), failure)
}

// noteOutageOfValue counts the wait of a read or write of name for the call that holds name, if ctx belongs to one.
// Otherwise it offers it to the caller. It takes Guard.mu itself.
func (g *core) noteOutageOfValue(ctx context.Context, name string, since time.Time, failure error) {
	now := time.Now()
	if !isOutage(since, now, failure) {
		return
	}
	if failure == nil {
		failure = g.outage(name, since, nil)
	}
	if c, _ := callOf(ctx, g, name); c != nil {
		c.guard.mu.Lock()
		defer c.guard.mu.Unlock()
		c.noteOutage(since, now, failure)
		return
	}
	if outage, _ := scope.ObservedFailures(ctx); outage != nil {
		*outage = scope.Outage{Length: now.Sub(since), Err: failure}
	}
}
