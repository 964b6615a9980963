package pgstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// statement is a query that ends each of its rows with [identity].
type statement interface {
	// bind returns the query and its arguments. It is called once there is a connection, which may be after
	// the statement's callers have returned.
	bind() (query string, args []any)

	// columns returns where to scan the other columns of the row with that index.
	columns(row int) []any

	writes() bool

	// committed is called after the rows have been scanned; see [safesql.Answer].
	committed() bool

	// end gets the outcome, once. After an error the columns must not be read: the statement may still be on its way.
	end(err error)
}

// flight sends a statement. It has a goroutine of its own, and may end before that does, because lib/pq
// goes on waiting for a silent server.
type flight struct {
	store     *Store
	statement statement
	ctx       context.Context
	cancel    context.CancelCauseFunc

	db    atomic.Pointer[sql.DB] // that of the latest attempt
	ended atomic.Bool

	// Only the flight's goroutine uses these.
	server  string
	scanned [12]any // It has room for the widest row.
}

// start sends a statement. ctx provides values for the driver; callers that leave use [flight.abandon].
func (f *flight) start(ctx context.Context, s *Store, st statement) {
	f.store, f.statement = s, st
	f.ctx, f.cancel = context.WithCancelCause(ctx)
	s.pool.flights.Add(1)
	go f.fly()
}

// abandon cancels the statement after a while. Drivers close the connection of a cancelled
// statement, and a full server would not give the renewals another.
func (f *flight) abandon() { time.AfterFunc(doubtAfter, func() { f.giveUp(context.Canceled) }) }

func (f *flight) giveUp(cause error) {
	isFirst := f.claimEnd() // Otherwise the driver's error for the cancellation could take the place of cause.
	f.cancel(cause)
	if isFirst {
		f.statement.end(cause)
	}
}

// claimEnd returns true only once.
func (f *flight) claimEnd() bool {
	isFirst := f.ended.CompareAndSwap(false, true)
	if isFirst {
		f.store.pool.flights.Add(-1)
	}
	return isFirst
}

func (f *flight) fly() {
	defer f.cancel(nil)
	db := f.store.pool.now.Load()
	err := f.attempt(db)
	_, unsent := errors.AsType[*connectError](err)
	current := f.store.pool.now.Load()
	if wasReplacedMeanwhile := unsent && current != db; wasReplacedMeanwhile && f.ctx.Err() == nil {
		err = f.attempt(current)
	}
	if f.claimEnd() {
		f.statement.end(err)
	}
}

// attempt gives the flight up if its connection turns out to be dead.
func (f *flight) attempt(db *sql.DB) (err error) {
	f.db.Store(db)
	doubt := time.AfterFunc(doubtAfter, func() {
		if f.store.pool.dead(f.ctx, db) && f.db.Load() == db {
			f.giveUp(errDead)
		}
	})
	defer storekit.Recover("the client panicked", &err)
	err = f.send(db)
	if f.ctx.Err() == nil { // Otherwise nobody has waited long enough to know.
		doubt.Stop()
	}
	return err
}

// send sends the statement once. A *sql.DB would send it again if the connection broke, and a release
// that was carried out would look like a lost lock.
func (f *flight) send(db *sql.DB) error {
	pool := f.store.pool
	conn, wasIdle, err := pool.checkOut(f.ctx, db)
	if err != nil {
		pool.backOff()
		return &connectError{error: err, mayShare: !f.statement.writes() && notReady(err) && db.Stats().OpenConnections > 0}
	}
	sent := time.Now()
	err = pool.primary.Send(f.ctx, conn, safesql.Statement{
		Writes: f.statement.writes(),
		Run: func() (safesql.Answer, error) {
			if err := f.query(conn); err != nil {
				return safesql.Answer{}, err
			}
			return safesql.Answer{Server: f.server, Committed: f.statement.committed()}, nil
		},
		GiveUp: func() {
			pool.abandon(db)
			f.giveUp(safesql.ErrFormerPrimary)
		},
	})
	if err == nil {
		pool.checkIn(db, conn, time.Since(sent))
		return nil
	}
	defer conn.Close()
	if !breaks(err) {
		return err
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // This closes it.
	if wasIdle && !storekit.IsPanic(err) {
		return fmt.Errorf("%w: %w", errStale, err)
	}
	pool.backOff()
	return err
}

// query reads the answers, and the identity of their server. The functions need READ COMMITTED. Where another level is
// the default, the server fails one of them sooner or later. From then on each has a transaction of its own, for two
// round trips more.
func (f *flight) query(conn *sql.Conn) error {
	query, args := f.statement.bind()
	if !f.store.ownTx.Load() {
		err := f.scan(conn, query, args)
		if sqlState(err) != serializationFailure {
			return err
		}
		f.store.ownTx.Store(true)
	}
	tx, err := conn.BeginTx(f.ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if err := f.scan(tx, query, args); err != nil {
		return err
	}
	return tx.Commit()
}

type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

func (f *flight) scan(db querier, query string, args []any) error {
	rows, err := db.QueryContext(f.ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for i := 0; rows.Next(); i++ {
		columns := append(f.scanned[:0], f.statement.columns(i)...)
		if err := rows.Scan(append(columns, &f.server)...); err != nil {
			return err
		}
	}
	return rows.Err() // It includes an error of the commit.
}
