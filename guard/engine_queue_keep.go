package guard

import (
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// This file is the life of a lease that outlasts its work, see [Keep]. The queue finds that a name is worth keeping,
// passes its lease to call after call, and releases it when it is wanted elsewhere or unused. Guard.mu is held unless a
// function says otherwise.

// keptLease is the state of such a lease. The next call takes it with the next token, and without a request.
//
// Keeping begins with a renewal in place of the release, which reserves tokens that no other process can get any more.
// Calls take the lease only in the first third of its term. So their work begins with most of a lease, and other
// processes wait no longer than that even if the notification of their wait is lost. After that the lease is renewed in
// the same way, or released. No call uses it once its release was sent.
type keptLease struct {
	term      renew.Term
	idle      bool          // No work runs under it, and queue.holder is the last call that used it.
	until     time.Time     // An idle lease is released then, unless a call takes it before.
	wanted    bool          // Another process waits for the name, or the Guard is closing.
	nextCheck time.Time     // watchKept checks it again then. If this is zero, it needs a notification.
	freed     chan struct{} // It notifies watchKept that the lease is idle, and has room for one value.
	over      chan struct{} // It is closed once the queue no longer keeps the lease.
}

const (
	keepFrom  = 3                      // A name is kept after this many short calls in a row.
	keepShort = 100 * time.Millisecond // Longer work gains little from saving a request.
	keptWait  = 20 * time.Millisecond  // A call that does not wait still allows this long for a kept lease's release.
	keptAhead = time.Second            // A kept lease's tokens run at most about this far ahead of the store's clock.
	maxKept   = 1024                   // A core keeps at most this many names, and as many streaks.
)

// hot reports whether c's name is worth keeping. It counts c among the short calls.
func (q *queue) hot(c *call) bool {
	g := q.core
	switch {
	case c.ended-c.waited >= keepShort || c.lease.Waiters:
		g.endStreak(q.name)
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

// keepIdle keeps the lease after c's work, without a request.
func (q *queue) keepIdle(c *call) {
	k := q.kept
	k.idle, k.until = true, time.Now().Add(c.guard.policy.keep)
	if k.nextCheck.IsZero() || k.until.Before(k.nextCheck) {
		k.nextCheck = k.until
		notify(k.freed)
	}
}

// takeKept gives c the idle lease that q keeps, if there is one. A lease that does not suit c is released.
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

// watchKept releases a kept lease when another process wants the name, when no call has used it in time, or when the
// Guard closes. It runs on a goroutine of its own, without Guard.mu.
func (q *queue) watchKept(k *keptLease, wanted <-chan struct{}) {
	due := timers.After(0)
	for asked := false; !asked; {
		select {
		case <-wanted:
			asked = true
		case <-q.core.closed:
			asked = true
		case <-due:
		case <-k.freed:
		case <-k.over:
			return
		}
		if next := q.checkKept(k, asked); next > 0 {
			due = timers.After(next)
		}
	}
}

// checkKept releases k if it is idle, and is wanted or out of time. It returns the time until the next check, or 0 if
// none is needed before k becomes idle again. It takes Guard.mu itself.
func (q *queue) checkKept(k *keptLease, asked bool) time.Duration {
	g := q.core
	g.mu.Lock()
	defer g.mu.Unlock()
	k.wanted = k.wanted || asked
	if q.kept != k || !k.idle { // The call that works under it releases it if it is wanted.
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
	last.asyncRelease, last.ended = true, time.Since(last.began) // Waiting calls count the store's silence from now.
	lease := last.lease
	lease.Waiters = q.kept.wanted
	q.stopKeeping()
	q.core.backgroundLocked(func() { // The calls have returned, so only observers learn of a loss.
		_, _ = last.judgeRelease(&lease, last.keepOrRelease(&lease, time.Now(), false))
	})
}

// stopKeeping forgets the kept lease, if there is one, and ends the name's streak. Otherwise a name that is used too
// rarely would cost three requests for each call, and a process that polls might never find it free.
func (q *queue) stopKeeping() {
	if q.kept != nil {
		q.core.endStreak(q.name)
		close(q.kept.over)
		q.core.kept--
		q.kept = nil
	}
}
