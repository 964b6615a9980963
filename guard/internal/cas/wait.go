package cas

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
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
	ahead   int   // the position of the first of owners in the queue, or else the length of the queue

	idleUntil time.Time     // None of owners joins the queue before then, so polls are rare.
	resumed   chan struct{} // It interrupts the pause between such polls.
}

type waiter struct {
	wake     chan struct{}
	holders  storekit.Holders
	asked    time.Time
	due      time.Time // when it asks again by itself
	coolDown bool
	request  *operation // It is the last one, whose write may outlast its refusal.
	permits  int
}

// minPause limits a process to about 1,000 polls a second.
func (ws *waiters) minPause() time.Duration {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return time.Duration(len(ws.names)) * time.Millisecond
}

// follow returns the channels for the refusal of q. Its request began after that many reports.
func (s *Store) follow(q guard.Request, op *operation, res result, reports int64) (wake <-chan struct{}, holders <-chan guard.State) {
	ws, now := &s.waiters, time.Now()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.names[q.Name]
	if w == nil {
		ctx, stop := context.WithCancel(s.life)
		w = &watch{stop: stop, owners: map[string]*waiter{}, changed: now, ahead: max(res.position, 0), resumed: make(chan struct{}, 1)}
		ws.names[q.Name] = w
		go s.observe(ctx, q.Name, w)
	}
	if now.Before(w.idleUntil) && res.joinsIn == 0 {
		signal(w.resumed)
	}
	w.idleUntil = now.Add(res.joinsIn)
	one := &waiter{make(chan struct{}, 1), storekit.NewHolders(), now, now.Add(res.held.RetryIn), res.held.Rests, op, q.Places}
	w.owners[q.Owner] = one
	if left := res.held.RetryIn; left > 0 && left <= s.margin { // The waiter will not see this time; see hideMargin.
		timers.AfterFunc(left, one.notify)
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
		case <-timers.After(max(pause, s.waiters.minPause())):
		case <-w.resumed:
		case <-ctx.Done():
			return
		}
		sent := time.Now()
		s.report(name, w, s.poll(s.life, name), sent)
	}
}

// pollPause grows while nothing happens, and with each waiter that has to take its turn before.
func (s *Store) pollPause(w *watch) time.Duration {
	s.waiters.mu.Lock()
	defer s.waiters.mu.Unlock()
	longest := 2 * (maxPollPause + time.Duration(s.trip.Load()))
	if idle := time.Until(w.idleUntil); idle > 0 {
		return min(idle, longest)
	}
	quiet, limit := time.Since(w.changed)/4, maxPollPause
	if w.ahead > 1 { // Its turn and slack last longer, even if all before it leave at once.
		limit = longest
	}
	return min(max(quiet, time.Duration(w.ahead)*max(quiet, w.pace/3, time.Millisecond)), limit)
}

func (w *waiter) notify() { signal(w.wake) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
