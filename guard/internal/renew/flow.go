package renew

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file is the flow control between a Renewer and its store. Leases that are due wait in the
// backlog, the one that ends first at its head, and only a window of requests is at the store. So a
// slow store costs no goroutine per lease, and is not sent copies of what it still works on.

const (
	// probeEvery is how soon requests bypass a full and silent window, in which all may be stuck.
	probeEvery = 25 * time.Millisecond
	// maxRunning is the number of unanswered requests from which on no lease gets a second one.
	maxRunning = 4 * fullWindow
	// minOverload is the fewest pending renewals that count as overload. Fewer are late for other
	// reasons, which refusing new leases would not cure.
	minOverload = 8
)

// flow is protected by Renewer.mu, except for overload.
type flow struct {
	backlog  queue
	window   window
	running  int       // unanswered requests, including the stuck ones
	probed   time.Time // when the window was last bypassed
	overload atomic.Pointer[Overload]

	shortest      time.Duration // the shortest TTL that is being renewed
	shortestUntil time.Time     // After this, no such lease is left.

	// The shortest round trip is remembered for long, since other processes may keep a queue at the store.
	distance      time.Duration
	distanceUntil time.Time
}

// Overload describes a store that does not keep up with the renewals.
type Overload struct {
	Leases int           // how many are being renewed
	Delay  time.Duration // how long a renewal was queued, here and at the store
	until  time.Time
}

// Overload returns nil unless renewals are queued for more than a tenth of their TTL. Leases are
// lost at two thirds, so a caller that adds none while this lasts keeps those that it has.
func (r *Renewer) Overload() *Overload {
	if o := r.overload.Load(); o != nil && time.Now().Before(o.until) {
		return o
	}
	return nil
}

// The methods below are called with r.mu held.

// dispatch sends as much of the backlog as the window has room for. A lease in its last third goes
// anyway, in case the window has shrunk for a delay that it did not cause.
func (r *Renewer) dispatch(now Moment) {
	for w := &r.window; len(r.backlog) > 0; {
		l, room := r.backlog[0], w.sent.Len() < w.size()
		if !room && (w.sent.Len() >= fullWindow || l.next.Sub(now.Time) > l.ttl/3) {
			return
		}
		// A second request helps if the first was lost, and adds to the load if it is only queued.
		queued := l.inWindow > 0 && (!room || !w.silent(now.Time, l.ttl/12, l.ttl))
		r.send(l, now, !queued)
	}
}

// probe sends two renewals past a full window, the more rarely the longer the store is silent. The
// most urgent leases may all be on a server that hangs, so one comes from the end of the backlog.
func (r *Renewer) probe(now Moment) {
	silence := now.Sub(r.window.heard)
	if len(r.backlog) == 0 || !r.window.silent(now.Time, overtakenBy, r.shortest) ||
		now.Sub(r.probed) < max(probeEvery, min(silence/4, tolerated(r.shortest))) {
		return
	}
	r.probed = now.Time
	r.send(r.backlog[0], now, true)
	if n := len(r.backlog); n > 0 {
		r.send(r.backlog[n-1], now, true)
	}
}

// enqueue moves a lease that is due, and ends at end, into the backlog.
func (r *Renewer) enqueue(l *Lease, end time.Time, now Moment) {
	if l.ttl <= r.shortest || now.After(r.shortestUntil) {
		r.shortest, r.shortestUntil = l.ttl, now.Add(l.ttl)
	}
	l.dueAfter = now.Sub(l.term.Asked.Time)
	r.backlog.put(l, end)
}

// send takes l out of the backlog and starts a renewal. Without an answer l becomes due again.
func (r *Renewer) send(l *Lease, now Moment, mayRepeat bool) {
	if now.Before(l.term.end(now)) && (l.requests == 0 || mayRepeat && l.requests < inFlight && r.running < maxRunning) {
		l.requests++
		l.touched = true
		if l.stop == nil {
			l.ctx, l.stop = context.WithCancel(untraced.Context(context.WithoutCancel(l.ctx)))
		}
		q := &request{lease: l, due: l.term.Asked.Add(l.dueAfter), sent: now.Time}
		r.window.add(q)
		r.running++
		go l.renew(l.ctx, q)
	}
	r.schedule(l, now.Add(max(l.ttl/6, time.Millisecond)), now)
}

// finish ends a request, whatever its outcome.
func (r *Renewer) finish(q *request, confirmed bool, now Moment) {
	if confirmed {
		r.window.confirm(q, now.Time)
		r.measure(q, now)
	}
	if q.element != nil && !q.lease.dropped {
		r.window.adapt(now.Sub(q.sent), tolerated(r.shortest), confirmed && len(r.backlog) > 0)
	}
	r.window.remove(q)
	q.lease.requests--
	if r.running--; r.running+len(r.backlog) == 0 {
		r.window.fastest = 0
		r.overload.Store(nil)
	}
}

// measure notes how long a confirmed renewal was queued. The round trip itself does not count: a
// distant store is not an overloaded one.
func (r *Renewer) measure(q *request, now Moment) {
	trip, ttl := now.Sub(q.sent), q.lease.ttl
	if trip <= r.distance || now.After(r.distanceUntil) {
		r.distance, r.distanceUntil = min(trip, r.window.fastest, ttl/5), now.Add(10*ttl)
	}
	delay, limit := now.Sub(q.due)-r.distance, ttl/10
	switch {
	case q.element == nil: // It was overtaken, so its server may just be further away than the others.
		delay -= min(trip, 2*limit)
	case trip < r.distance*5/4 && r.window.size() >= firstWindow: // The window is still opening.
		delay -= 2 * limit
	}
	if delay <= limit || r.running+len(r.backlog) < minOverload {
		return
	}
	if o := r.overload.Load(); o == nil || o.until.Sub(now.Time) < limit/2 {
		r.overload.Store(&Overload{Leases: len(r.due) + len(r.backlog), Delay: delay, until: now.Add(limit)})
	}
}
