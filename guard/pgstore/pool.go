package pgstore

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	connections = 8
	redialAfter = 100 * time.Millisecond // the pause after a new connection has failed
	doubtAfter  = time.Second            // a statement without an answer is reason enough to look at the connections

	// recheckAfter is how often a check dials while it finds no server.
	recheckAfter = time.Second

	// maxAsking keeps a backlog of reads out of the queue of database/sql, where renewals would wait among them.
	maxAsking = 2 * connections
)

var errDead = errors.New("its connection is dead")

// pool is the connections. When a firewall starts anew, or a machine dies, nothing arrives on any of
// them, and no error tells of it: then others take their place.
type pool struct {
	connect func() (*sql.DB, error)
	idle    safesql.Idle
	primary *safesql.Primary
	now     atomic.Pointer[sql.DB]
	kept    atomic.Pointer[keptConn]
	redial  atomic.Pointer[time.Time] // No connection is opened before this.
	served  atomic.Int64              // statements that have succeeded
	flights atomic.Int32              // statements that have a connection or wait for one
	open    context.Context           // until close
	end     context.CancelFunc

	asking   chan struct{} // It has one element for each statement of [Store.run] that has or awaits a connection.
	checking chan struct{} // It has one element during a check, and protects reached.
	reached  time.Time     // when a check last reached the server over a new connection
}

func newPool(open func() (*sql.DB, error)) (*pool, error) {
	p := &pool{checking: make(chan struct{}, 1), connect: func() (*sql.DB, error) {
		db, err := open()
		if err != nil {
			return nil, err
		}
		db.SetMaxOpenConns(connections)
		db.SetMaxIdleConns(connections)
		db.SetConnMaxIdleTime(time.Minute)
		return db, nil
	}}
	db, err := p.connect()
	if err != nil {
		return nil, err
	}
	p.asking = make(chan struct{}, maxAsking)
	p.now.Store(db)
	p.open, p.end = context.WithCancel(untraced.Background)
	p.primary = safesql.NewPrimary(p.open, safesql.Failover{Identity: identity, ReturnAfter: returnAfter, Open: open, DropIdle: p.dropIdle})
	return p, nil
}

func (p *pool) close() error {
	p.end()
	p.kept.Swap(nil).release()
	return p.now.Load().Close()
}

// replace closes db and lets other take its place, unless something else has taken that or the pool is closed.
func (p *pool) replace(db, other *sql.DB) {
	go db.Close()
	if isNeeded := p.now.CompareAndSwap(db, other) && p.open.Err() == nil; !isNeeded {
		go other.Close()
	}
}

// backOff delays the next new connection. Calls gather meanwhile and share one attempt.
func (p *pool) backOff() { p.redial.Store(new(time.Now().Add(redialAfter))) }

// hasSpareConnection reports whether another statement can expect a connection at once.
func (p *pool) hasSpareConnection() bool {
	redial := p.redial.Load()
	isBackingOff := redial != nil && time.Now().Before(*redial)
	return p.flights.Load() < connections && !isBackingOff
}

// dead reports whether db has been replaced, which it does if db is silent and new connections are
// not. A server that is slow must not get ever more of them, so it gets one every 10 s at most.
// A statement that succeeds meanwhile shows that the link is only slow.
//
// ctx is that of the statement without an answer. While it lasts, the check waits for a server.
func (p *pool) dead(ctx context.Context, db *sql.DB) bool {
	select {
	case p.checking <- struct{}{}:
		defer func() { <-p.checking }()
	case <-ctx.Done():
		return false
	}
	if p.now.Load() != db {
		return true
	}
	served := p.served.Load()
	onlySlow := func() bool { return p.served.Load() != served }
	if time.Since(p.reached) < storekit.CallLimit || p.answers(db, time.Second) || onlySlow() {
		return false
	}
	other, err := p.connect()
	if err != nil {
		return false
	}
	for !p.reaches(other) { // A failover may be under way.
		if ctx.Err() != nil || p.open.Err() != nil || onlySlow() {
			go other.Close() // here and below: a dead connection takes its time
			return false
		}
	}
	p.reached = time.Now()
	if onlySlow() {
		go other.Close()
		return false
	}
	p.replace(db, other)
	return true
}

// reaches reports whether the server answers on a new connection of db. A failure takes at least recheckAfter.
func (p *pool) reaches(db *sql.DB) bool {
	pause, cancel := context.WithTimeout(p.open, recheckAfter)
	defer cancel()
	if p.answers(db, safesql.ConnectLimit) {
		return true
	}
	<-pause.Done()
	return false
}

// answers does not rely on the driver to return in time: lib/pq goes on waiting for a server that is silent.
func (p *pool) answers(db *sql.DB, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(p.open, within)
	defer cancel()
	return storekit.Await(ctx, func() error { return db.PingContext(ctx) }) == nil
}
