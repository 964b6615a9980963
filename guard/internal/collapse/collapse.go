// Package collapse recognizes a lock that has collapsed under overload, and the calls that it should not start.
//
// A queue serves its oldest call. If more calls arrive than the lock can serve, that call is about to reach its
// deadline. So it is cancelled in the middle of its work, and so is the next. This package calls such a holder cut.
//
// The first cut begins a backlog, which may still be a burst that ends by itself. So only calls that arrive after
// it count: each one that runs out of time raises a score, and each other holder lowers it. The backlog is a
// collapse once a holder is cut at a high score, and stays one until the waits are short again.
package collapse

import "time"

// The score rises if more than a third of the calls run out of time, and a collapse needs at least twelve of them.
// Counting only cuts would be slow among several replicas, where most calls time out between two turns.
const (
	scoreOfFailure  = 2
	scoreOfSuccess  = -1
	scoreOfCollapse = 12 * scoreOfFailure
)

// Turn is how a call with a deadline has used the lock.
type Turn struct {
	Arrived      time.Time
	Waited, Held time.Duration
	Left         time.Duration // The call had this long until its deadline when it got the lock.
	InTime       bool          // The work has ended before its context did.
	Succeeded    bool
}

// ranOutOfTime includes work that fails in the last twentieth of its time, since it may keep a margin for a rollback.
func (t Turn) ranOutOfTime() bool {
	atTheEnd := t.Left-t.Held < (t.Waited+t.Left)/20
	return !t.InTime || atTheEnd && !t.Succeeded
}

// wasCut reports whether the holder has failed for lack of time, most of which it had spent in the queue.
func (t Turn) wasCut() bool { return t.ranOutOfTime() && !t.Succeeded && t.Waited > t.Held }

// ignoresDeadline reports whether most of the work was done after the deadline. Less may be a last step that cannot
// be cancelled, such as a commit.
func (t Turn) ignoresDeadline() bool { return t.Succeeded && t.Held > 2*t.Left }

// History is what one queue has learned from its calls. The zero value has seen none. It is not safe for concurrent use.
type History struct {
	need     estimate
	finishes bool // Some work has ended in time, so it is not meant to run until its deadline.
	backlog  backlog
}

// backlog lasts from the first holder that is cut until the waits are short again. It is zero otherwise.
type backlog struct {
	since      time.Time
	waited     time.Duration // The last holder that was cut had waited this long.
	score      int
	collapsed  bool
	passedOver time.Time // A call was last passed over then.
}

// AddTurn learns from a holder whose work has just ended.
func (h *History) AddTurn(t Turn) {
	if !t.ranOutOfTime() {
		h.finishes = true
		h.need.addHold(t.Held)
	} else if t.wasCut() {
		h.need.addCut(t.Left)
	}

	b := &h.backlog
	switch {
	case b.endsWith(t), t.ignoresDeadline():
		*b = backlog{}
	case t.wasCut():
		b.addCut(t)
	default:
		b.score = max(0, b.score+scoreOfSuccess)
	}
}

// AddTimeout learns from a call that has given up without a turn.
func (h *History) AddTimeout(arrived time.Time, waited time.Duration) {
	b := &h.backlog
	if !b.since.IsZero() && !b.isShort(waited) {
		b.addFailure(arrived)
	}
}

// AddPassOver learns that the queue has passed over a call.
func (h *History) AddPassOver(now time.Time) { h.backlog.passedOver = now }

func (b *backlog) isShort(wait time.Duration) bool { return wait < b.waited/2 }

// endsWith reports whether t has had a short wait, and not only because calls in front of it were passed over.
func (b *backlog) endsWith(t Turn) bool { return b.isShort(t.Waited) && t.Arrived.After(b.passedOver) }

func (b *backlog) addCut(t Turn) {
	b.waited = t.Waited
	if b.since.IsZero() {
		b.since = t.Arrived.Add(t.Waited + t.Held)
	}
	b.addFailure(t.Arrived)
	if b.score >= scoreOfCollapse {
		b.collapsed = true
	}
}

func (b *backlog) addFailure(arrived time.Time) {
	if arrived.After(b.since) {
		b.score = min(b.score+scoreOfFailure, scoreOfCollapse)
	}
}

// Collapsed reports whether the lock spends its time on work that could finish, but begins too late.
func (h *History) Collapsed() bool { return h.backlog.collapsed && h.finishes }

// TooLate reports whether a call that has waited so long has too little time left for its work. A call that has more
// than half of its time is never too late, or a high estimate could rule out all calls.
func (h *History) TooLate(waited, left time.Duration) bool {
	return left <= min(h.need.duration(), waited)
}
