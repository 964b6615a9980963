package guard

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file lets the free names of a group share round trips. While one call sends its own request, the names after it
// are requested early. The calls still begin in their order, and each takes its early lease in place of a request. A call
// that gets none asks by itself, so its errors, attempts and waits are those of any other call.
//
// An early request takes no position at the store, and so overtakes no waiter. All early leases are released when a call
// has to wait. So a group waits only while it holds earlier names, and two groups cannot block each other.

const (
	roundGrowth = 16  // A round has at most this many times the names of the one before, since a wait wastes the rest.
	maxRound    = 256 // More requests would only wait at core.acquiring.
)

// lookahead has the early requests of a group. Only the caller's goroutine uses it. The zero lookahead has none.
type lookahead struct {
	round  *round           // It is nil before the first name, and once it is dropped.
	offers map[string]offer // It has the early requests by name, until their calls begin.

	ctx     context.Context // It is the parent of all requests, and is nil before the first.
	cancel  context.CancelFunc
	senders sync.WaitGroup
}

// round is consecutive names that are requested together: the first by its call, and the others early.
type round struct {
	began time.Time
	size  int
	left  int // The calls of this many names have not begun.

	// These are set if the round has early requests.
	until time.Time          // The round is dropped then, and no call waits for it any longer.
	drop  context.CancelFunc // It releases the leases that no call has taken.
}

// offer is an early request as its call sees it.
type offer struct {
	round   *round
	granted <-chan grant // It is closed once the request has failed, or its lease is taken or released.
}

// advance begins the next round if the last is over. The call for next is about to begin, and previous is that of the name
// before it, or nil. It takes Guard.mu itself.
func (a *lookahead) advance(previous *call, next Name, later []Name) {
	last := a.round
	if last != nil && last.left > 0 {
		last.left--
		return
	}
	a.dropRound()
	a.round = &round{began: time.Now(), size: 1}
	if last == nil { // A name that is requested alone shows whether the names are contended, and how fast the store is.
		return
	}
	g := previous.guard.core
	g.mu.Lock()
	defer g.mu.Unlock()
	if previous.barred() || g.isInUse(next.name) {
		return
	}
	early, limit := last.planNext(later, next.earlyLimit())
	if len(early) > 0 {
		a.requestEarly(previous, early, limit)
	}
}

// planNext returns the first of names that the round after r requests early, and lowers limit to their [Name.earlyLimit]. At
// the rate at which the store has answered r, they take less than half that limit. Otherwise a store that answers one
// request at a time would use up the calls' Wait, or the TTL. Guard.mu is held.
func (r *round) planNext(names []Name, limit time.Duration) (early []Name, _ time.Duration) {
	perName := time.Since(r.began) / time.Duration(r.size)
	size := min(roundGrowth*r.size, maxRound)
	names = names[:min(len(names), size-1)]
	for i, n := range names {
		shortest := min(limit, n.earlyLimit())
		takesTooLong := time.Duration(i+1)*perName >= shortest/2
		if takesTooLong || n.guard.isInUse(n.name) {
			return names[:i], limit
		}
		limit = shortest
	}
	return names, limit
}

// earlyLimit returns how long an early lease may wait for its call, and the call for that lease. Nothing renews the lease,
// and the call needs time for a request of its own.
//
// It is 0 for a name that may give up at the first refusal. Two groups could each take a name of the other, and both fail.
func (n Name) earlyLimit() time.Duration {
	p := &n.guard.policy
	if p.waitBy != nil {
		return 0
	}
	limit := min(n.guard.health.Limit(tryLimit), p.ttl/3)
	if wait := n.waits(); wait >= 0 {
		return min(limit, wait/2)
	}
	return limit
}

// requestEarly adds names to the round, and sends their requests. They belong to the trace of the first call that has had
// any sent, since their own calls have no spans yet. Guard.mu is held.
func (a *lookahead) requestEarly(previous *call, names []Name, limit time.Duration) {
	if a.ctx == nil {
		a.ctx, a.cancel = context.WithCancel(context.WithoutCancel(previous.ctx))
		a.offers = make(map[string]offer, len(names))
	}
	r := a.round
	r.size, r.left, r.until = 1+len(names), len(names), r.began.Add(limit)
	wanted, drop := context.WithDeadline(a.ctx, r.until)
	r.drop = drop
	for _, n := range names {
		d := demand{guard: n.guard, name: n.name, ctx: a.ctx, plan: plainLock} // It does not wait, and so takes no position.
		request, granted := d.request(newOwner()), make(chan grant)
		a.offers[n.name] = offer{round: r, granted: granted}
		a.senders.Add(1)
		n.guard.backgroundLocked(func() {
			defer a.senders.Done()
			defer close(granted)
			n.guard.acquireEarly(a.ctx, request, granted, wanted.Done())
		})
	}
}

// take waits for the early lease of name, until ctx ends. If there is none, the name is probably held, so it drops the round.
// For a request of a dropped round it waits for the release, or the call would be refused by its own group.
func (a *lookahead) take(ctx context.Context, name string) (got grant, ok bool) {
	early, requested := a.offers[name]
	if !requested {
		return grant{}, false
	}
	delete(a.offers, name)
	select {
	case got, ok = <-early.granted:
	case <-timers.After(time.Until(early.round.until)):
	case <-ctx.Done():
	}
	if !ok && early.round == a.round {
		a.dropRound()
	}
	return got, ok
}

// dropRound has the early leases released, so that the next name is requested alone.
func (a *lookahead) dropRound() {
	if a.round != nil && a.round.drop != nil {
		a.round.drop()
	}
	a.round = nil
}

// close drops the last round. wait returns once the early leases are released, or left to package undo after the time
// within. A program may exit as soon as its call has returned.
func (a *lookahead) close(within time.Duration) (wait func()) {
	a.dropRound()
	if a.ctx == nil {
		return func() {}
	}
	late := timers.AfterFunc(within, a.cancel)
	return func() {
		a.senders.Wait()
		late.Stop()
		a.cancel()
	}
}

// acquireEarly sends r, and offers the lease on granted until dropped is closed. It releases what no call has taken. That
// does not cancel the request, which would cost a tombstone, and on some stores a connection. It takes Guard.mu itself.
func (g *core) acquireEarly(ctx context.Context, r Request, granted chan<- grant, dropped <-chan struct{}) {
	err := errExited
	defer func() {
		if err != nil && mayBeGranted(err) {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.abandonLocked(r, err)
		}
	}()
	asking, cancel := context.WithTimeout(ctx, g.health.Limit(tryLimit))
	defer cancel()
	asked := renew.Now()
	lease, err := g.admit(asking, &r, asked.Time)
	if err != nil {
		return
	}
	select {
	case granted <- grant{lease: lease, term: renew.Term{Asked: asked, Until: lease.Until}, asked: r}:
	case <-dropped:
		g.releaseEarly(ctx, lease)
	}
}

// releaseEarly makes the first attempt to release l itself, since others may be waiting and package undo sends few requests
// at a time. It takes Guard.mu itself.
func (g *core) releaseEarly(ctx context.Context, l Lease) {
	began, err := time.Now(), errExited
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.settleRelease(&l, began, err)
	}()
	ctx, cancel := context.WithTimeout(untraced.Context(ctx), g.health.Limit(tryLimit))
	defer cancel()
	admitted := g.releasing.Enter() || g.releasing.Await(ctx, time.Time{})
	if !admitted {
		return
	}
	var trip time.Duration // It stays 0 without an answer.
	defer func() { g.releasing.Leave(trip, l.TTL, trip == 0 && ctx.Err() != nil) }()
	sent := time.Now()
	err = g.store.Release(ctx, l)
	if released(err) {
		trip = max(time.Since(sent), 1)
	}
}
