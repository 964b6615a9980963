package record

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// Position returns the index of owner in the queue, or -1.
func (r *Record) Position(owner string) int {
	return slices.IndexFunc(r.Queue, func(w *Waiter) bool { return w.Owner == owner })
}

// ShouldAsk reports whether a waiter has a reason to ask again. It replaces Notices where waiters
// only see the record. Call Expire first.
func (r *Record) ShouldAsk(owner string) bool {
	at := r.Position(owner)
	if at < 0 {
		return true
	}
	isItsTurn := at == 0 && r.admits(r.Queue[0].Permits)
	return isItsTurn || r.TurnIsDue() || r.Value != ""
}

// Blocks reports whether holders, a cool-down or earlier waiters keep out an owner that holds nothing.
// Call Expire first.
func (r *Record) Blocks(owner string, permits int) bool {
	return len(r.Queue) > 0 && r.Queue[0].Owner != owner || !r.admits(permits)
}

// TurnIsDue reports whether the name is available to the first waiter, whose turn has not begun. Any request
// starts that turn, since the waiter may be dead. Call Expire first.
func (r *Record) TurnIsDue() bool {
	return len(r.Queue) > 0 && !r.Queue[0].Called && r.admits(r.Queue[0].Permits)
}

func (r *Record) enqueue(p Party, held *guard.HeldError, now time.Time, limits Limits) {
	at := r.Position(p.Owner)
	if at < 0 {
		if at = len(r.Queue); limits.Waiters > 0 && at >= limits.Waiters {
			return
		}
		r.Queue = append(r.Queue, &Waiter{Party: p, Slack: limits.Slack})
	}
	if len(r.Holders) > 0 && r.Holders[0].Permits == 0 {
		r.Holders[0].Waited = true
	}
	w := r.Queue[at]
	w.Until, w.Called = now.Add(max(held.RetryIn, limits.Refused)+waiterGrace+w.Slack), false
	if held.RetryIn == 0 { // The name is free, and it is the turn of a waiter that may be dead.
		held.RetryIn = Turn
	}
}

func (r *Record) dequeue(owner string) {
	if at := r.Position(owner); at >= 0 {
		r.Queue = slices.Delete(r.Queue, at, at+1)
	}
}

// callFirst starts the turn of the first waiter if the name is available to it.
func (r *Record) callFirst(now time.Time) {
	if len(r.Queue) == 0 || !r.admits(r.Queue[0].Permits) {
		return
	}
	w := r.Queue[0]
	if end := now.Add(Turn + w.Slack); end.Before(w.Until) {
		w.Until = end
	}
	w.Called = true
	r.notifyFirst()
	if len(r.Queue) > 1 {
		r.notify(r.Queue[1].Owner, Turn+w.Slack+time.Millisecond)
	}
}

func (r *Record) notifyFirst() {
	if len(r.Queue) > 0 {
		r.notify(r.Queue[0].Owner, 0)
	}
}

func (r *Record) notify(owner string, after time.Duration) {
	r.Notices = append(r.Notices, Notice{owner, after})
}
