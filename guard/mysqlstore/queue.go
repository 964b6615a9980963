package mysqlstore

import (
	"container/list"
	"context"
	"database/sql"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/internal/timers"
)

const (
	// connections is how many statements run at once on a server that answers.
	connections = 16

	// maxConnections leaves room to replace those, since a dead one stays in use until its deadline.
	maxConnections = 2*connections - safesql.SpareDials
)

// queue gives each connection that becomes available to the statement that is next, so no statement depends on a dial that
// hangs. database/sql only keeps the idle connections. Its own queue has no order, and dials one connection at a time.
type queue struct {
	db      *sql.DB
	connect func() (*sql.Conn, error) // It takes an idle connection of db, or dials.

	mu             sync.Mutex
	urgent, others list.List // of *waiter
	newcomers      int       // This many waiters have come since a fetch began for them. Older dials may hang.
	fetching       int       // calls of connect
	claimed        int       // idle connections for which a fetch has begun, although another fetch may take them
	inUse          int       // connections that statements have
	recent         int       // fetches in their first second, including the statement that follows
	pause          dialPause
	resume         *time.Timer // It ends the pause.
}

// waiter is a statement without a connection.
type waiter struct {
	came    time.Time
	list    *list.List
	element *list.Element
	turn    chan turn
}

// turn has either a connection or the error of a dial.
type turn struct {
	conn *sql.Conn
	end  func() // It must follow the Close of conn.
	err  error
}

func (t turn) decline() {
	if t.err == nil {
		_ = t.conn.Close()
		t.end()
	}
}

// take waits for a connection. Urgent statements come before all others.
func (q *queue) take(ctx context.Context, urgent bool) turn {
	if err := ctx.Err(); err != nil {
		return turn{err: err}
	}
	w := &waiter{came: time.Now(), list: &q.others, turn: make(chan turn, 1)}
	if urgent {
		w.list = &q.urgent
	}
	q.mu.Lock()
	w.element = w.list.PushBack(w)
	q.newcomers++
	q.startFetchesLocked()
	q.mu.Unlock()

	select {
	case t := <-w.turn:
		return t
	case <-ctx.Done():
	}
	q.mu.Lock()
	w.list.Remove(w.element)
	q.mu.Unlock()
	if len(w.turn) > 0 {
		(<-w.turn).decline()
	}
	return turn{err: ctx.Err()}
}

func (w *waiter) answerLocked(t turn) {
	w.list.Remove(w.element)
	w.turn <- t
}

func (q *queue) waitingLocked() int { return q.urgent.Len() + q.others.Len() }

// update changes the queue's state, and then starts the fetches that have become possible.
func (q *queue) update(change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change()
	q.startFetchesLocked()
}

// startFetchesLocked fetches idle connections for the waiters, and dials for the rest of them.
func (q *queue) startFetchesLocked() {
	waiting := q.waitingLocked()
	q.newcomers = min(q.newcomers, waiting)
	if waiting == 0 {
		return
	}
	idle := q.db.Stats().Idle
	for q.recent < connections && q.fetching+q.inUse < maxConnections {
		expectsIdle := q.claimed < min(idle, waiting)
		if !expectsIdle && !q.mayDialLocked(waiting) {
			return
		}
		if expectsIdle {
			q.claimed++
		}
		q.newcomers = max(q.newcomers-1, 0)
		q.fetching++
		q.recent++
		go q.fetch(q.pause.failing)
	}
}

func (q *queue) mayDialLocked(waiting int) bool {
	if needsDial := q.newcomers > 0 || q.fetching < waiting; !needsDial {
		return false
	}
	left := q.pause.takeTurn()
	if left > 0 {
		q.resume = timers.Rearm(q.resume, left, func() { q.update(func() {}) })
	}
	return left <= 0
}

// fetch gets a connection for whichever statement is next by then.
func (q *queue) fetch(isRetry bool) {
	began := time.Now()
	age := sync.OnceFunc(func() { q.recent-- })
	firstSecond := time.AfterFunc(time.Second, func() { q.update(age) })
	conn, err := q.connect()
	got := turn{conn: conn, err: err, end: func() {
		firstSecond.Stop()
		q.update(func() {
			age()
			q.inUse--
			q.claimed = min(q.claimed, max(q.db.Stats().Idle-1, 0)) // No older claim is on this connection.
		})
	}}
	var isTaken bool
	q.update(func() {
		q.fetching--
		q.claimed = max(q.claimed-1, 0)
		if err != nil {
			firstSecond.Stop()
			age()
			q.failLocked(began, isRetry, err)
			return
		}
		q.pause.failing = false
		q.inUse++
		isTaken = q.offerLocked(got)
	})
	if !isTaken {
		got.decline()
	}
}

func (q *queue) offerLocked(t turn) (isTaken bool) {
	next := q.urgent.Front()
	if next == nil {
		next = q.others.Front()
	}
	if next != nil {
		next.Value.(*waiter).answerLocked(t)
	}
	return next != nil
}

// failLocked passes the error of a dial to the last waiter. That of a retry goes to all for whom no other dial is under way.
// A waiter gets no error of a dial that began before it came, since that could be from before a failover.
func (q *queue) failLocked(began time.Time, isRetry bool, err error) {
	if matches(full, err) && q.db.Stats().OpenConnections > 0 {
		q.pause.share()
		return
	}
	q.pause.fail()
	failures := 1
	if isRetry {
		failures = max(q.waitingLocked()-q.fetching, 1)
	}
	for _, waiters := range []*list.List{&q.others, &q.urgent} {
		for e := waiters.Back(); e != nil && failures > 0; {
			w := e.Value.(*waiter)
			e = e.Prev()
			if !w.came.After(began) {
				w.answerLocked(turn{err: unsentError{err}})
				failures--
			}
		}
	}
}
