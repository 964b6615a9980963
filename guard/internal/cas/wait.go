package cas

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	maxPollPause = 100 * time.Millisecond // It is well below a waiter's turn.
	rewatchPause = time.Second
	forgetAfter  = time.Minute // for a waiter that neither asks again nor leaves
)

// waiters knows who waits in this process. One goroutine for each name reads for all of them, and
// writes nothing.
type waiters struct {
	reports atomic.Int64 // It orders rows and requests, which a coarse clock cannot.

	mu    sync.Mutex
	names map[string]*watch
}

type watch struct {
	stop    context.CancelFunc
	owners  map[string]*waiter
	changed time.Time     // when the holder or the position last changed
	pace    time.Duration // how long the last step of the queue took
	seen    guard.State
	seenAt  time.Time
	report  int64 // the number of the one that set seen
	ahead   int   // the position of the first of owners in the queue, or -1
}

type waiter struct {
	wake     chan struct{}
	holders  storekit.Holders
	asked    time.Time
	due      time.Time // when it asks again by itself
	coolDown bool
}

// minPause limits a process to about 1,000 polls a second.
func (ws *waiters) minPause() time.Duration {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return time.Duration(len(ws.names)) * time.Millisecond
}

// follow returns the channels for the refusal of q. Its request began after that many reports.
func (s *Store) follow(q guard.Request, res result, reports int64) (wake <-chan struct{}, holders <-chan guard.State) {
	ws, now := &s.waiters, time.Now()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.names[q.Name]
	if w == nil {
		ctx, stop := context.WithCancel(s.life)
		w = &watch{stop: stop, owners: map[string]*waiter{}, changed: now, ahead: res.position}
		ws.names[q.Name] = w
		go s.observe(ctx, q.Name, w)
	}
	one := &waiter{make(chan struct{}, 1), storekit.NewHolders(), now, now.Add(res.held.RetryIn), res.held.Rests}
	w.owners[q.Owner] = one
	if left := res.held.RetryIn; left > 0 && left <= s.margin { // The waiter will not see this time; see hideMargin.
		time.AfterFunc(left, one.notify)
	}
	if s.poster == nil && w.report > reports && w.concerns(one) { // An event may have overtaken the refusal.
		one.notify()
	}
	return one.wake, one.holders
}

func (s *Store) unfollow(q guard.Request) {
	ws := &s.waiters
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.names[q.Name]; w != nil {
		delete(w.owners, q.Owner)
		ws.closeIfUnusedLocked(q.Name, w)
	}
}

func (ws *waiters) closeIfUnusedLocked(name string, w *watch) {
	if len(w.owners) == 0 && ws.names[name] == w {
		w.stop()
		delete(ws.names, name)
	}
}

// observe also polls between watches, so that waiters do not depend on the right to watch.
func (s *Store) observe(ctx context.Context, name string, w *watch) {
	defer s.report(name, w, Row{}, time.Time{}) // After Close the waiters have to find out.
	for ctx.Err() == nil {
		pause := s.pollPause(w)
		if watcher, ok := s.backend.(Watcher); ok {
			began := time.Now()
			_ = storekit.Call("panic", func() error {
				return watcher.Watch(ctx, name, func(row Row) { s.report(name, w, row, time.Now()) })
			})
			pause = rewatchPause + rand.N(rewatchPause) - time.Since(began)
		}
		select {
		case <-time.After(max(pause, s.waiters.minPause())):
		case <-ctx.Done():
			return
		}
		sent := time.Now()
		s.report(name, w, s.poll(name), sent)
	}
}

// pollPause grows while nothing happens, and with each waiter that has to take its turn before.
func (s *Store) pollPause(w *watch) time.Duration {
	s.waiters.mu.Lock()
	defer s.waiters.mu.Unlock()
	quiet, limit := time.Since(w.changed)/4, maxPollPause
	if w.ahead > 1 { // Its turn and slack last longer, even if all before it leave at once.
		limit = 2 * (maxPollPause + time.Duration(s.trip.Load()))
	}
	return min(max(quiet, time.Duration(w.ahead)*max(quiet, w.pace/3, time.Millisecond)), limit)
}

// report notifies the waiters that a row concerns; it was read after sent. Without a record it
// notifies all, so that their own requests show the outage.
func (s *Store) report(name string, w *watch, row Row, sent time.Time) {
	ws, now := &s.waiters, time.Now()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if row.Record != nil {
		row.Expire(row.Now)
		ahead := slices.IndexFunc(row.Queue, func(q *record.Waiter) bool { return w.owners[q.Owner] != nil })
		if row.Highest != w.seen.Mark || ahead != w.ahead {
			w.changed, w.pace = now, now.Sub(w.changed)/time.Duration(max(w.ahead-ahead, 1))
		}
		w.seen, w.seenAt, w.report, w.ahead = row.Blocker(row.Now), now, ws.reports.Add(1), ahead
		if len(row.Holders) > 0 {
			s.reportHolder(w, sent)
		}
	}
	for owner, one := range w.owners {
		switch {
		case row.Record == nil, s.poster == nil && w.concerns(one):
			one.notify()
		case s.poster == nil || sent.Before(one.asked):
		case row.ShouldAsk(owner), w.seen.Rests && !one.coolDown,
			row.Queue[row.Position(owner)].Until.Sub(row.Now) < one.due.Sub(now), // Its last request was not stored.
			row.Position(owner) == 0 && len(decodeInbox(row).notes) > 0:          // A process may have posted its release and exited.
			one.notify()
		}
	}
	maps.DeleteFunc(w.owners, func(_ string, one *waiter) bool { return now.Sub(one.due) > forgetAfter })
	ws.closeIfUnusedLocked(name, w)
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

func (w *waiter) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}
