package cas

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/record"
)

// report notifies the waiters that a row concerns; it was read after sent. Without a record it
// notifies all, so that their own requests show the outage.
func (s *Store) report(name string, w *watch, row Row, sent time.Time) {
	ws, now := &s.waiters, time.Now()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if row.Record != nil {
		row.Expire(row.Now)
		s.trackQueue(w, row, now)
		w.seen, w.seenAt, w.report = row.Blocker(row.Now), now, ws.reports.Add(1)
		if len(row.Holders) > 0 {
			s.reportHolder(w, sent)
		}
	}
	for owner, one := range w.owners {
		switch {
		case row.Record == nil, s.poster == nil && w.concerns(one):
			one.notify()
		case s.poster == nil || sent.Before(one.asked):
		case w.seen.Rests && !one.coolDown, row.Value != "", row.Holder(owner) != nil:
			one.notify()
		case row.Position(owner) < 0:
			// While its write is on the way, another request would only overtake that.
			if one.request.isOver.Load() && s.mayJoin(row, owner, one.permits) {
				one.notify()
			}
		case row.ShouldAsk(owner), s.needsRefresh(row, owner),
			row.Position(owner) == 0 && len(decodeInbox(row).notes) > 0: // A process may have posted its release and exited.
			one.notify()
		}
	}
	maps.DeleteFunc(w.owners, func(_ string, one *waiter) bool { return now.Sub(one.due) > forgetAfter })
	ws.closeIfUnusedLocked(name, w)
}

// mayJoin reports whether a waiter without a position should ask again. It does not sit out its pause if the
// name would stay unused meanwhile.
func (s *Store) mayJoin(row Row, owner string, permits int) bool {
	return s.pauseLeft(row) == 0 || row.TurnIsDue() || !row.Blocks(owner, permits)
}

// trackQueue records how near the waiters of w are to their turn, which sets the pace of the polls.
func (s *Store) trackQueue(w *watch, row Row, now time.Time) {
	ahead := slices.IndexFunc(row.Queue, func(q *record.Waiter) bool { return w.owners[q.Owner] != nil })
	w.idleUntil = now
	if ahead < 0 {
		ahead = len(row.Queue)
		if !w.isNamedIn(row.Inbox) { // Otherwise the next write puts it into the queue.
			w.idleUntil = now.Add(s.pauseLeft(row))
		}
	}
	if row.Highest != w.seen.Mark || ahead != w.ahead {
		w.changed, w.pace = now, now.Sub(w.changed)/time.Duration(max(w.ahead-ahead, 1))
	}
	w.ahead = ahead
}

// isNamedIn reports whether an inbox mentions a waiter of w. It is cheaper than to decode the inbox for each poll.
func (w *watch) isNamedIn(inbox []byte) bool {
	for owner := range w.owners {
		if bytes.Contains(inbox, []byte(owner)) {
			return true
		}
	}
	return false
}

// reportHolder shows the waiters who has the name, unless their refusal may be newer than the read at sent.
func (s *Store) reportHolder(w *watch, sent time.Time) {
	holder := w.seen
	s.hideMargin(&holder)
	for _, one := range w.owners {
		if !sent.Before(one.asked) {
			one.holders.Report(holder)
		}
	}
}

// concerns reports whether the name will be free before a waiter without a queue asks again, or has
// begun a cool-down.
func (w *watch) concerns(one *waiter) bool {
	return w.seen.RetryIn == 0 || w.seen.Rests != one.coolDown || w.seenAt.Add(w.seen.RetryIn+maxPollPause).Before(one.due)
}
