package renew

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// Gate paces a burst of acquisitions or releases, so that renewals are not queued behind it at the
// store. The first 256 requests pass at once. Beyond that each prompt answer lets two more pass, so
// a store that keeps up soon gets them all. The zero Gate is ready.
type Gate struct {
	present atomic.Int32 // requests that have passed or are waiting

	mu      sync.Mutex
	waiting list.List     // of chan struct{}
	credit  int           // requests that may pass beyond firstWindow
	fastest time.Duration // the shortest round trip of this burst; 0 if unknown
	heard   time.Time     // when the last request of a burst ended
	probing bool
}

// Enter reports whether a request may be sent at once. If not, the caller has to call Await.
func (g *Gate) Enter() bool { return g.present.Add(1) <= firstWindow }

// Await waits until the request may be sent, and reports false if ctx ends first or a deadline
// that is not zero passes. Otherwise the caller calls Leave when the request has ended.
func (g *Gate) Await(ctx context.Context, deadline time.Time) bool {
	var late <-chan time.Time
	if !deadline.IsZero() {
		late = timers.After(time.Until(deadline))
	}
	turn := make(chan struct{})
	g.mu.Lock()
	waiter := g.waiting.PushBack(turn)
	g.admitLocked()
	g.mu.Unlock()
	select {
	case <-turn:
		return true
	case <-ctx.Done():
	case <-late:
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting.Remove(waiter)
	g.present.Add(-1)
	g.admitLocked()
	return false
}

// Full reports whether a burst is under way.
func (g *Gate) Full() bool { return g.present.Load() > firstWindow }

// Leave ends a request about a lease with that TTL. trip is 0 if the store has not answered.
func (g *Gate) Leave(trip, ttl time.Duration, abandoned bool) {
	if abandoned && g.Full() {
		time.AfterFunc(abandonedFor, func() { g.leave(0, ttl) })
		return
	}
	g.leave(trip, ttl)
}

// abandonedFor is how long a request of a burst counts after its caller has given up. The store
// still has to work through it.
const abandonedFor = 2 * time.Second

func (g *Gate) leave(trip, ttl time.Duration) {
	if g.present.Add(-1) < firstWindow {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if trip > 0 {
		if trip < g.fastest || time.Since(g.heard) > trip+time.Second {
			g.fastest = trip
		}
		if g.heard = time.Now(); trip-g.fastest <= tolerated(ttl)/2 {
			g.credit = min(g.credit+2, firstWindow)
		}
	}
	g.admitLocked()
}

func (g *Gate) admitLocked() {
	for g.waiting.Len() > 0 && (g.credit > 0 || int(g.present.Load())-g.waiting.Len() < firstWindow) {
		g.credit = max(0, g.credit-1)
		close(g.waiting.Remove(g.waiting.Front()).(chan struct{}))
	}
	if g.waiting.Len() > 0 && !g.probing {
		g.probing = true
		time.AfterFunc(probeEvery, g.probe)
	}
}

// probe lets one request pass while the store is silent, since all that have passed may be stuck.
func (g *Gate) probe() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.probing = false; g.waiting.Len() > 0 && time.Since(g.heard) >= overtakenBy {
		g.credit++
	}
	g.admitLocked()
}
