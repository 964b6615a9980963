package pgstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// ask sends a statement that returns one row. After an error answer must not be read: the statement
// may still be on its way.
func (s *Store) ask(ctx context.Context, query string, args []any, answer ...any) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, storekit.CallLimit, errSilent)
	defer cancel()
	var err error
	select {
	case s.pool.asking <- struct{}{}:
		defer func() { <-s.pool.asking }()
		err = storekit.Await(ctx, func() error {
			ctx, stop := linger(ctx)
			defer stop()
			return s.query(ctx, query, func() ([]any, [][]any) { return args, [][]any{answer} })
		})
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	access := s.accessOf(query)
	if err == nil {
		access.Accepted()
	}
	return s.explain(ctx, access, err)
}

func (s *Store) accessOf(query string) *storekit.Access {
	access, ok := s.queries.Load(query)
	if !ok {
		access, _ = s.queries.LoadOrStore(query, new(storekit.Access))
	}
	return access.(*storekit.Access)
}

// linger returns a context that ends a while after ctx. Drivers close the connection of a cancelled
// statement, and a full server would not give the renewals another.
func linger(ctx context.Context) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(doubtAfter, cancel) })
	return longer, func() { stop(); cancel() }
}

// binder returns the arguments of a statement, and for each of its rows where to scan it. It is called
// once there is a connection, which may be after the statement's caller has returned.
type binder func() (args []any, answers [][]any)

// query sends a statement. It returns when ctx ends, or when its connection turns out to be dead.
func (s *Store) query(ctx context.Context, query string, bind binder) error {
	db := s.pool.now.Load()
	err := s.queryOn(ctx, db, query, bind)
	_, unsent := errors.AsType[*connectError](err)
	if current := s.pool.now.Load(); unsent && current != db {
		// db was replaced, and closed, while the statement was waiting for a connection.
		return s.queryOn(ctx, current, query, bind)
	}
	return err
}

func (s *Store) queryOn(ctx context.Context, db *sql.DB, query string, bind binder) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	doubt := time.AfterFunc(doubtAfter, func() {
		if s.pool.dead(ctx, db) {
			giveUp(errDead)
		}
	})
	return storekit.Await(ctx, func() error {
		err := s.send(ctx, db, query, bind)
		if ctx.Err() == nil { // else nobody waited long enough to know
			doubt.Stop()
		}
		return err
	})
}

// send sends a statement once. A *sql.DB would send it again if the connection broke, and a release
// that was carried out would look like a lost lock.
func (s *Store) send(ctx context.Context, db *sql.DB, query string, bind binder) error {
	conn, wasIdle, err := s.pool.checkOut(ctx, db)
	if err != nil {
		s.pool.backOff()
		return &connectError{err}
	}
	args, answers := bind()
	sent := time.Now()
	if err = s.scan(ctx, conn, query, args, answers); err == nil {
		s.pool.checkIn(db, conn, time.Since(sent))
		return nil
	}
	defer conn.Close()
	if !breaks(err) {
		return err
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // closes it
	if wasIdle && !storekit.IsPanic(err) {
		return fmt.Errorf("%w: %w", errStale, err)
	}
	s.pool.backOff()
	return err
}

// scan reads the answers. The functions need READ COMMITTED. Where another level is the default, the
// server fails one of them sooner or later. From then on each has a transaction of its own, for two
// round trips more.
func (s *Store) scan(ctx context.Context, conn *sql.Conn, query string, args []any, answers [][]any) error {
	if !s.ownTx.Load() {
		err := scan(ctx, conn, query, args, answers)
		if sqlState(err) != serializationFailure {
			return err
		}
		s.ownTx.Store(true)
	}
	tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if err := scan(ctx, tx, query, args, answers); err != nil {
		return err
	}
	return tx.Commit()
}

type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

func scan(ctx context.Context, db querier, query string, args []any, answers [][]any) error {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for i := 0; rows.Next(); i++ {
		if err := rows.Scan(answers[i]...); err != nil {
			return err
		}
	}
	return rows.Err() // of the commit, too
}
