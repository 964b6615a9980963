package guard

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// This file asks for the permits of many waiting calls at once, while the store keeps granting them. Otherwise each
// shared holder would wait one round trip for every call in front of it.

// batchGrowth lets a thousand shared callers in within five round trips. A full semaphore sends no
// batch, since each of its grants is followed by a refusal.
const batchGrowth = 16

// maxPermits is where queue.permits stops counting. A batch is up to batchGrowth times that count, so it has at most
// about 4,000 requests and goroutines.
const maxPermits = 256

// batch returns requests for the calls at the head of the queue that can have permits at the same time.
// Guard.mu is held.
func (q *queue) batch() (requests []Request) {
	if q.permits < 2 || q.waiting.Len() < 2 || q.acquisition.request.Owner != "" || q.acquisition.answer != nil {
		return nil
	}
	first := &q.first().guard.policy
	most := min(first.permits-1, batchGrowth*(q.permits-1))
	for e := q.waiting.Front(); e != nil && len(requests) < most; e = e.Next() {
		c := e.Value.(*call)
		if p := &c.guard.policy; p.permits != first.permits || p.ttl != first.ttl {
			break
		}
		r := c.request(newOwner())
		r.Queue = false
		requests = append(requests, r)
	}
	return requests
}

// sendBatch sends the requests concurrently. They take no position at the store, which therefore refuses them if
// another process waits. The remaining calls then ask one by one. It takes Guard.mu itself.
func (q *queue) sendBatch(ctx context.Context, requests []Request) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A lost answer must not hold up the queue for long. Some stores answer a batch late and all at
	// once, so the limit for silence grows with the time that the answers have taken.
	sent, silence := time.Now(), time.AfterFunc(requestTimeout, cancel)
	defer silence.Stop()
	q.core.mu.Lock()
	q.acquisition.silent = cmp.Or(q.acquisition.silent, sent)
	q.core.mu.Unlock()
	var all sync.WaitGroup
	granted := 0
	for _, r := range requests {
		all.Go(func() {
			asked := renew.Now()
			lease, err := q.core.admit(ctx, &r, asked.Time)
			q.core.mu.Lock()
			defer q.core.mu.Unlock()
			timers.Rearm(silence, min(tryLimit/2+4*time.Since(sent), requestTimeout), cancel)
			if err == nil || errors.Is(err, ErrHeld) {
				q.endOutage()
				q.acquisition.silent = time.Now() // The store has answered, and owes only the rest.
			}
			if errors.Is(err, ErrHeld) {
				q.requests.refusals++
			}
			switch {
			case err == nil && q.admitFirst(r, grant{lease: lease, term: renew.Term{Asked: asked, Until: lease.Until}}):
				granted++
			case err == nil:
				q.core.undoLocked(lease, time.Now())
			case mayBeGranted(err):
				q.core.abandonLocked(r, err)
			}
		})
	}
	all.Wait()
	q.core.mu.Lock()
	defer q.core.mu.Unlock()
	q.permits = min(q.permits+granted, maxPermits)
	if granted < len(requests) {
		q.permits = 0
	}
}

// admitFirst gives a permit to the first call, which keeps the order of arrival. Guard.mu is held.
func (q *queue) admitFirst(r Request, g grant) bool {
	q.passOverLateCalls()
	c := q.first()
	if c == nil || g.lease.Places == 0 || g.term.Over(renew.Now()) {
		return false
	}
	r.Queue = c.queues()
	if !c.wants(r) {
		return false
	}
	q.dismiss(c, nil)
	c.accept(&g.lease)
	c.attempts++
	q.requests.permits++
	c.hold(g.term, renew.Now())
	return true
}
