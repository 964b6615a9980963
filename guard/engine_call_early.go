package guard

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// earlyRequest is a request that a [lookahead] has sent before its call begins. Either that call claims it, or it is dropped.
// Its goroutine releases whatever the call does not take.
type earlyRequest struct {
	core   *core
	round  *round
	claim  func() bool        // It keeps the round from dropping the request, and returns false if that has happened.
	cancel context.CancelFunc // It ends the request.

	granted chan grant    // It is closed once the request has failed, or its lease is taken or released.
	dropped chan struct{} // It is closed once no call wants the lease.
}

// await returns the lease, unless the request fails or ctx ends. For a request that was dropped it waits for the release,
// or the call would be refused by its own group.
func (e *earlyRequest) await(ctx context.Context) (got grant, ok bool) {
	claimed := e.claim()
	select {
	case got, ok = <-e.granted:
	case <-ctx.Done():
		if claimed {
			e.drop()
		}
	}
	return got, ok
}

// drop has the lease released. A request in flight gets time for its answer, since cancelling it costs a tombstone, and on
// some stores a connection. Call it once.
func (e *earlyRequest) drop() {
	close(e.dropped)
	timers.AfterFunc(e.core.health.Limit(tryLimit), e.cancel)
}

// send asks the store for r, and offers the lease until the request is dropped. It takes Guard.mu itself.
func (e *earlyRequest) send(asking, releasing context.Context, r Request) {
	g, err := e.core, errExited
	defer close(e.granted)
	defer e.cancel()
	defer func() {
		if err != nil && mayBeGranted(err) {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.abandonLocked(r, err)
		}
	}()
	asked := renew.Now()
	lease, err := g.admit(asking, &r, asked.Time)
	if err != nil {
		return
	}
	select {
	case e.granted <- grant{lease: lease, term: renew.Term{Asked: asked, Until: lease.Until}, asked: r}:
	case <-e.dropped:
		e.release(releasing, lease)
	}
}

// release makes the first attempt to release l itself, since others may be waiting and package undo sends few requests at a
// time. It takes Guard.mu itself.
func (e *earlyRequest) release(ctx context.Context, l Lease) {
	g, began, err := e.core, time.Now(), errExited
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.settleRelease(&l, began, err)
	}()
	ctx, cancel := context.WithTimeout(ctx, g.health.Limit(tryLimit))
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
