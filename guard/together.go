package guard

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// batchGrowth lets a thousand shared callers in within five round trips. A full semaphore sends no
// batch, since each of its grants is followed by a refusal.
const batchGrowth = 16

// maxPermits bounds a batch, and so its goroutines, to about 4,000.
const maxPermits = 256

// batch returns requests for the calls at the head of the queue that can have permits at the same time.
// Guard.mu is held.
func (l *line) batch() (requests []Request) {
	if l.permits < 2 || l.waiting.Len() < 2 || l.inquiry.request.Owner != "" || l.inquiry.answer != nil {
		return nil
	}
	first := &l.first().guard.policy
	most := min(first.places-1, batchGrowth*(l.permits-1))
	for e := l.waiting.Front(); e != nil && len(requests) < most; e = e.Next() {
		c := e.Value.(*call)
		if p := &c.guard.policy; p.places != first.places || p.ttl != first.ttl {
			break
		}
		r := c.request(newOwner())
		r.Queue = false
		requests = append(requests, r)
	}
	return requests
}

// askTogether sends a batch. Its requests do not queue, so the store refuses
// them if another process waits. Whoever is left then asks in the ordinary way.
func (l *line) askTogether(ctx context.Context, requests []Request) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A lost answer must not hold up the queue for long. Some stores answer a batch late and all at
	// once, so the limit for silence grows with the time that the answers have taken.
	sent, silence := time.Now(), time.AfterFunc(answerIn, cancel)
	defer silence.Stop()
	l.core.mu.Lock()
	l.inquiry.silent = cmp.Or(l.inquiry.silent, sent)
	l.core.mu.Unlock()
	var all sync.WaitGroup
	granted := 0
	for _, r := range requests {
		all.Go(func() {
			asked := renew.Now()
			lease, err := l.core.admit(ctx, &r, asked.Time)
			l.core.mu.Lock()
			defer l.core.mu.Unlock()
			silence.Reset(min(tryLimit/2+4*time.Since(sent), answerIn))
			if err == nil || errors.Is(err, ErrHeld) {
				l.inquiry.silent = time.Now() // The store has answered, and owes only the rest.
			}
			switch {
			case err == nil && l.admitFirst(r, grant{lease: lease, term: renew.Term{Asked: asked, Until: lease.Until}}):
				granted++
			case err == nil:
				l.core.undoLocked(lease, time.Now())
			case mayBeGranted(err):
				l.core.undoLocked(Lease{Request: r}, time.Now())
			}
		})
	}
	all.Wait()
	l.core.mu.Lock()
	defer l.core.mu.Unlock()
	if l.permits = min(l.permits+granted, maxPermits); granted < len(requests) {
		l.permits = 0
	}
}

// admitFirst gives a permit to the first call, which keeps the order of arrival. Guard.mu is held.
func (l *line) admitFirst(r Request, g grant) bool {
	c := l.first()
	if c == nil || g.lease.Places == 0 || g.term.Over(renew.Now()) {
		return false
	}
	if r.Queue = c.queues(); !c.wants(r) {
		return false
	}
	l.dismiss(c, nil)
	c.accept(&g.lease)
	c.attempts++
	l.hold(c, g.term)
	l.holder = nil
	return true
}
