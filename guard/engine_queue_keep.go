package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// keptLease is what a queue knows of a lease that outlasts its work, see [Keep]. The next call
// takes it without a request, with the next token.
//
// The first call of a kept lease renews it in place of releasing it, for tokens that no
// other process can get any more. It is used in the first third of its term only: so work
// begins with most of a lease, and others wait no longer than that even if nothing tells
// that they wait. Then it is renewed in the same way, or released. Once its release was sent
// nobody uses it again.
type keptLease struct {
	term      renew.Term
	idle      bool          // nobody works under it; queue.holder is who did last
	until     time.Time     // then it goes back, unless it is used before
	wanted    bool          // by another process
	nextCheck time.Time     // when the watch looks at it again; zero if it is to be told
	freed     chan struct{} // tells it; has room for one
	over      chan struct{} // closed once the queue does not keep it any more
}

const (
	keepFrom  = 3                      // calls in a row
	keepShort = 100 * time.Millisecond // work that takes longer is not slowed down by a request more
	keptWait  = 20 * time.Millisecond  // a call that does not wait gives the holder this to let go
	keptAhead = time.Second            // tokens of a kept lease run ahead of the store's clock by about this at most
	maxKept   = 1024                   // names
)

// takeKept lets c have the lease that q keeps. One that does not suit c goes back.
func (q *queue) takeKept(c *call) bool {
	if q.kept == nil || !q.kept.idle {
		return false
	}
	last := q.holder
	if !q.reusable(last) || !last.canHandOffTo(c) {
		q.releaseKept()
		return false
	}
	q.kept.idle = false
	q.handOff(last, c, q.kept.term)
	return true
}

// keepIdle keeps the lease after c's work, without a request.
func (q *queue) keepIdle(c *call) {
	k := q.kept
	k.idle, k.until = true, time.Now().Add(c.guard.policy.keep)
	if k.nextCheck.IsZero() || k.until.Before(k.nextCheck) {
		k.nextCheck = k.until
		select {
		case k.freed <- struct{}{}:
		default:
		}
	}
}

// hot reports whether c's name is worth keeping. It counts c among the short calls.
func (q *queue) hot(c *call) bool {
	g := q.core
	switch {
	case c.ended-c.waited >= keepShort || c.lease.Waiters:
		delete(g.streaks, q.name)
		return false
	case q.kept != nil:
		return !q.kept.wanted && g.floors[q.name] == 0
	}
	ahead := time.Duration(c.lease.Token-fence.Token(c.lease.Time.UnixMicro())) * time.Microsecond
	return g.countStreak(c) >= keepFrom && c.lease.Wanted != nil && g.kept < maxKept && ahead < keptAhead
}

// keepFor keeps the holder's lease for another term, or for the first.
func (q *queue) keepFor(t renew.Term, wanted <-chan struct{}) {
	if q.kept == nil {
		q.core.kept++
		k := &keptLease{freed: make(chan struct{}, 1), over: make(chan struct{})}
		q.kept = k
		q.core.backgroundLocked(func() { q.watchKept(k, wanted) })
	}
	q.kept.term = t
}

// watchKept lets a kept lease go when another process wants the name, or nobody here does.
func (q *queue) watchKept(k *keptLease, wanted <-chan struct{}) {
	t := time.NewTimer(0)
	defer t.Stop()
	for asked := false; !asked; {
		select {
		case <-wanted:
			asked = true
		case <-q.core.closed:
			asked = true
		case <-t.C:
		case <-k.freed:
		case <-k.over:
			return
		}
		if next := q.checkKept(k, asked); next > 0 {
			t.Reset(next)
		}
	}
}

// checkKept lets k go if nobody uses it and it is time. It returns when to look again; 0 if that
// is not before it is free.
func (q *queue) checkKept(k *keptLease, asked bool) time.Duration {
	g := q.core
	g.mu.Lock()
	defer g.mu.Unlock()
	k.wanted = k.wanted || asked
	if q.kept != k || !k.idle { // whoever works under it gives it back if it is wanted
		k.nextCheck = time.Time{}
		return 0
	}
	left := min(time.Until(k.until), k.term.Young())
	if left <= 0 || !q.reusable(q.holder) {
		q.releaseKept()
		return 0
	}
	k.nextCheck = time.Now().Add(left)
	return left
}

// releaseKept releases a kept lease that nobody uses. Calls that come meanwhile wait for that.
func (q *queue) releaseKept() {
	last := q.holder
	last.asyncRelease, last.ended = true, time.Since(last.began) // when the release begins
	lease := last.lease
	lease.Waiters = q.kept.wanted
	q.stopKeeping()
	q.core.backgroundLocked(func() { // the calls have returned: only observers can hear of a loss
		_, _ = last.judgeRelease(&lease, last.keepOrRelease(&lease, time.Now(), false))
	})
}

// stopKeeping is the end of keeping. The calls in a row are counted anew: a name that is used too rarely
// would cost three requests each time, and who polls for it finds it free at times.
func (q *queue) stopKeeping() {
	if q.kept != nil {
		delete(q.core.streaks, q.name)
		close(q.kept.over)
		q.core.kept--
		q.kept = nil
	}
}
