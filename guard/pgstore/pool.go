package pgstore

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	connections = 8
	redialAfter = 100 * time.Millisecond // the pause after a new connection has failed
	doubtAfter  = time.Second            // a statement without an answer is reason enough to look at the connections
)

var errDead = errors.New("its connection is dead")

// pool is the connections. When a firewall starts anew, or a machine dies, nothing arrives on any of
// them, and no error tells of it: then others take their place.
type pool struct {
	connect func() (*sql.DB, error)
	now     atomic.Pointer[sql.DB]
	kept    atomic.Pointer[keptConn]
	redial  atomic.Pointer[time.Time] // No connection is opened before this.
	served  atomic.Int64              // statements that have succeeded
	open    context.Context           // until close
	end     context.CancelFunc

	mu    sync.Mutex
	tried time.Time // when others were last tried
}

func newPool(open func() (*sql.DB, error)) (*pool, error) {
	p := &pool{connect: func() (*sql.DB, error) {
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
	p.now.Store(db)
	p.open, p.end = context.WithCancel(untraced.Background)
	return p, nil
}

func (p *pool) close() error {
	p.end()
	p.kept.Swap(nil).release()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now.Load().Close()
}

// backOff delays the next new connection. Calls gather meanwhile and share one attempt.
func (p *pool) backOff() { p.redial.Store(new(time.Now().Add(redialAfter))) }

// dead reports whether db has been replaced, which it does if db is silent and new connections are
// not. A server that is slow must not get ever more of them, so it tries that every 10 s at most.
// A statement that succeeds meanwhile shows that the link is only slow.
func (p *pool) dead(db *sql.DB) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now.Load() != db {
		return true
	}
	served := p.served.Load()
	if time.Since(p.tried) < storekit.CallLimit || p.answers(db, time.Second) || p.served.Load() != served {
		return false
	}
	p.tried = time.Now()
	other, err := p.connect()
	if err != nil {
		return false
	}
	if !p.answers(other, storekit.CallLimit/2) || p.served.Load() != served {
		go other.Close() // here and below: a dead connection takes its time
		return false
	}
	p.now.Store(other)
	go db.Close()
	return true
}

// answers does not rely on the driver to return in time: lib/pq goes on waiting for a server that is silent.
func (p *pool) answers(db *sql.DB, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(p.open, within)
	defer cancel()
	return storekit.Await(ctx, func() error { return db.PingContext(ctx) }) == nil
}
