package pgstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// statement is a query that ends each of its rows with [identity].
type statement struct {
	query string
	bind  binder

	// committed is nil for a read. It is called after the rows have been scanned; see [safesql.Answer].
	committed func() bool
}

// binder returns the arguments of a statement, and for each of its rows where to scan the other columns. It is
// called once there is a connection, which may be after the statement's caller has returned.
type binder func() (args []any, answers [][]any)

// oneRow returns the statement for a SELECT that yields one row.
func oneRow(query string, args []any, answer ...any) statement {
	return statement{
		query: "SELECT *, " + identity + " FROM (" + query + ") answer",
		bind:  func() ([]any, [][]any) { return args, [][]any{answer} },
	}
}

// ask sends a read that returns one row. After an error answer must not be read: the statement
// may still be on its way.
func (s *Store) ask(ctx context.Context, query string, args []any, answer ...any) error {
	return s.run(ctx, oneRow(query, args, answer...))
}

// run sends a statement that is not batched.
func (s *Store) run(ctx context.Context, st statement) error {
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
			return s.query(ctx, st)
		})
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	access := s.accessOf(st.query)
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

// query sends a statement. It returns when ctx ends, or when its connection turns out to be dead or to lead to
// a former primary.
func (s *Store) query(ctx context.Context, st statement) error {
	db := s.pool.now.Load()
	err := s.queryOn(ctx, db, st)
	_, unsent := errors.AsType[*connectError](err)
	if current := s.pool.now.Load(); unsent && current != db {
		// db was replaced, and closed, while the statement was waiting for a connection.
		return s.queryOn(ctx, current, st)
	}
	return err
}

func (s *Store) queryOn(ctx context.Context, db *sql.DB, st statement) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	doubt := time.AfterFunc(doubtAfter, func() {
		if s.pool.dead(ctx, db) {
			giveUp(errDead)
		}
	})
	return storekit.Await(ctx, func() error {
		err := s.send(ctx, db, st, giveUp)
		if ctx.Err() == nil { // else nobody waited long enough to know
			doubt.Stop()
		}
		return err
	})
}

// send sends a statement once. A *sql.DB would send it again if the connection broke, and a release
// that was carried out would look like a lost lock.
func (s *Store) send(ctx context.Context, db *sql.DB, st statement, giveUp context.CancelCauseFunc) error {
	conn, wasIdle, err := s.pool.checkOut(ctx, db)
	if err != nil {
		s.pool.backOff()
		return &connectError{err}
	}
	sent := time.Now()
	err = s.pool.primary.Send(ctx, conn, safesql.Statement{
		Writes: st.committed != nil,
		Run: func() (safesql.Answer, error) {
			args, answers := st.bind()
			server, err := s.scan(ctx, conn, st.query, args, answers)
			return safesql.Answer{Server: server, Committed: err == nil && st.committed != nil && st.committed()}, err
		},
		GiveUp: func() {
			s.pool.abandon(db)
			giveUp(safesql.ErrFormerPrimary)
		},
	})
	if err == nil {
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

// scan reads the answers, and the identity of their server. The functions need READ COMMITTED. Where another level is
// the default, the server fails one of them sooner or later. From then on each has a transaction of its own, for two
// round trips more.
func (s *Store) scan(ctx context.Context, conn *sql.Conn, query string, args []any, answers [][]any) (server string, err error) {
	if !s.ownTx.Load() {
		server, err = scan(ctx, conn, query, args, answers)
		if sqlState(err) != serializationFailure {
			return server, err
		}
		s.ownTx.Store(true)
	}
	tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return "", err
	}
	defer func() { _ = tx.Rollback() }()
	if server, err = scan(ctx, tx, query, args, answers); err != nil {
		return "", err
	}
	return server, tx.Commit()
}

type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

func scan(ctx context.Context, db querier, query string, args []any, answers [][]any) (server string, err error) {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	for i := 0; rows.Next(); i++ {
		if err := rows.Scan(append(slices.Clip(answers[i]), &server)...); err != nil {
			return "", err
		}
	}
	return server, rows.Err() // of the commit, too
}
