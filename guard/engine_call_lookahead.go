package guard

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file lets the free names of a group share round trips. While one call sends its own request, the names after it
// are requested early (engine_call_early.go). The calls still begin in their order, and each takes its early lease in place
// of a request. A call that gets none asks by itself, so its errors, attempts and waits are those of any other call.
//
// An early request takes no position at the store, and so overtakes no waiter. All early leases are released when a call
// has to wait. So a group waits only while it holds earlier names, and two groups cannot block each other.

const (
	// A round grows step by step, since a wait wastes the rest of it, and a small one does not show the store's capacity.
	firstRound  = 16
	roundGrowth = 6
	maxRound    = 256 // More requests would only wait at core.acquiring.

	// A round may take usualTrips without any backlog, since a store that batches requests sends the first few alone. Beyond
	// that it should take maxBacklog round trips at most, because all other requests of the process queue behind it.
	usualTrips = 3
	maxBacklog = 4

	// roundLimit is how many round trips a round may last. That leaves room for its backlog, and for opening a connection.
	roundLimit = 20

	// lastAnswerWait is how long a group that has failed waits for its requests, or two round trips if that is longer. The
	// others are probably still queued, and would only have to be released.
	lastAnswerWait = 20 * time.Millisecond
)

// lookahead has the early requests of a group. Only the caller's goroutine uses it. The zero lookahead has none.
type lookahead struct {
	round    *round                   // It is nil before the first name, and once it is dropped.
	trip     time.Duration            // It is the time of the fastest round since a name was last requested alone.
	requests map[string]*earlyRequest // It has them by name, until their calls begin.

	// These are the parents of all early requests, and of their releases. They are nil before the first.
	asking, releasing         context.Context
	stopAsking, stopReleasing context.CancelFunc
	senders                   sync.WaitGroup
}

// round is consecutive names that are requested together: the first by its call, and the others early.
type round struct {
	began time.Time
	size  int
	left  int                // The calls of this many names have not begun.
	drop  context.CancelFunc // It drops the requests that no call has claimed. It is nil without early requests.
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
	if last == nil { // A name that is requested alone shows whether the names are contended, and how far away the store is.
		return
	}
	size := a.sizeAfter(last)
	limit := max(roundLimit*a.trip, minSilence)
	shortestWait := limit
	if previous.plan.group.isRequest { // Its wait is for all names, so it has no time to ask for one after the other.
		shortestWait = time.Nanosecond
	}

	g := previous.guard.core
	g.mu.Lock()
	defer g.mu.Unlock()
	if previous.barred() || !next.mayShareRound(limit, shortestWait) {
		return
	}
	early := later[:min(len(later), size-1)]
	for i, n := range early {
		if !n.mayShareRound(limit, shortestWait) {
			early = early[:i]
			break
		}
	}
	if len(early) > 0 {
		a.requestEarly(previous, early, limit)
	}
}

// sizeAfter measures a round that has just ended, and returns how many names the next may have.
func (a *lookahead) sizeAfter(last *round) int {
	took := time.Since(last.began)
	if last.size == 1 {
		a.trip = took
		return firstRound
	}
	a.trip = min(a.trip, took)
	size := min(roundGrowth*last.size, maxRound)
	backlogPerName := (took - usualTrips*a.trip) / time.Duration(last.size-1)
	if backlogPerName <= 0 {
		return size
	}
	return min(size, 1+int(maxBacklog*a.trip/backlogPerName))
}

// mayShareRound reports whether n can be part of a round that lasts for limit, and is only for names that wait at least
// shortestWait. Guard.mu is held.
func (n Name) mayShareRound(limit, shortestWait time.Duration) bool {
	p, wait := &n.guard.policy, n.waits()
	mayGiveUpSoon := p.waitBy != nil || 0 <= wait && wait < shortestWait // Two groups could each take a name of the other, and both fail.
	needsRenewal := p.ttl/3 < limit                                      // Nothing renews an early lease.
	return !mayGiveUpSoon && !needsRenewal && !n.guard.isInUse(n.name)
}

// requestEarly adds names to the round, sends their requests, and drops them after limit. Their own calls have no spans yet,
// so the requests of all rounds get the values of the call before the first. Guard.mu is held.
func (a *lookahead) requestEarly(previous *call, names []Name, limit time.Duration) {
	if a.asking == nil {
		a.asking, a.stopAsking = context.WithCancel(context.WithoutCancel(previous.ctx))
		a.releasing, a.stopReleasing = context.WithCancel(untraced.Context(context.WithoutCancel(previous.ctx)))
		a.requests = make(map[string]*earlyRequest, len(names))
	}
	wanted, drop := context.WithTimeout(a.asking, limit)
	a.round.size, a.round.left, a.round.drop = 1+len(names), len(names), drop
	for _, n := range names {
		d := demand{guard: n.guard, name: n.name, ctx: a.asking, plan: plainLock} // It does not wait, and so takes no position.
		request := d.request(newOwner())
		ctx, cancel := context.WithCancel(a.asking)
		e := &earlyRequest{core: n.guard.core, round: a.round, cancel: cancel, granted: make(chan grant), dropped: make(chan struct{})}
		e.claim = context.AfterFunc(wanted, e.drop)
		a.requests[n.name] = e
		a.senders.Add(1)
		e.core.backgroundLocked(func() {
			defer a.senders.Done()
			e.send(ctx, a.releasing, request)
		})
	}
}

// take waits for the early lease of name, until ctx ends. If there is none, the name is probably held, so it drops the round.
func (a *lookahead) take(ctx context.Context, name string) (got grant, ok bool) {
	e := a.requests[name]
	if e == nil {
		return grant{}, false
	}
	delete(a.requests, name)
	got, ok = e.await(ctx)
	if !ok && e.round == a.round {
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
	if a.asking == nil {
		return func() {}
	}
	unanswered := timers.AfterFunc(min(max(2*a.trip, lastAnswerWait), within), a.stopAsking)
	unreleased := timers.AfterFunc(within, a.stopReleasing)
	return func() {
		a.senders.Wait()
		unanswered.Stop()
		unreleased.Stop()
		a.stopAsking()
		a.stopReleasing()
	}
}
