package safesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// conn has all optional interfaces that the stores need. Where the driver lacks one, it does what
// database/sql would. database/sql never uses a connection, or what belongs to it, concurrently.
type conn struct {
	inner  driver.Conn
	lent   *sql.Conn // It owns inner, see connector.
	broken error     // the panic after which its state is unknown

	// routedAt is when the dial began, or when the latest [tenure] began whose server has answered here.
	routedAt     time.Time
	isIdentified bool // A primary has answered here.
}

// unwrap returns the connection behind c, for use while c is checked out.
func unwrap(c *sql.Conn) (own *conn, err error) {
	err = c.Raw(func(safe any) error {
		own = safe.(*conn)
		return nil
	})
	return own, err
}

// recover must be deferred directly.
func (c *conn) recover(err *error) {
	if p := recover(); p != nil {
		c.broken = storekit.Recovered(panicked, p)
		*err = c.broken
	}
}

func (c *conn) call(f func() error) (err error) {
	defer c.recover(&err)
	return f()
}

func (c *conn) Close() (err error) {
	defer c.recover(&err)
	_ = c.lent.Raw(func(any) error { return driver.ErrBadConn }) // This closes inner.
	return nil
}

func (c *conn) IsValid() (valid bool) {
	defer c.recover(new(error))
	v, ok := c.inner.(driver.Validator)
	return c.broken == nil && (!ok || v.IsValid())
}

// ResetSession reports a panic as a bad connection, because database/sql ignores all other errors.
func (c *conn) ResetSession(ctx context.Context) (err error) {
	if r, ok := c.inner.(driver.SessionResetter); ok {
		err = c.call(func() error { return r.ResetSession(ctx) })
	}
	if c.broken != nil {
		return driver.ErrBadConn
	}
	return err
}

// Ping does not call the driver once ctx has ended, because the driver would close a healthy connection.
func (c *conn) Ping(ctx context.Context) (err error) {
	defer c.recover(&err)
	if err := ctx.Err(); err != nil {
		return err
	}
	if p, ok := c.inner.(driver.Pinger); ok {
		return p.Ping(ctx)
	}
	return nil
}

func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (_ driver.Rows, err error) {
	defer c.recover(&err)
	if q, ok := c.inner.(driver.QueryerContext); ok {
		return c.rows(q.QueryContext(ctx, query, args))
	}
	return nil, driver.ErrSkip
}

func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (_ driver.Result, err error) {
	defer c.recover(&err)
	if e, ok := c.inner.(driver.ExecerContext); ok {
		return result(e.ExecContext(ctx, query, args))
	}
	return nil, driver.ErrSkip
}

func (c *conn) setUp(ctx context.Context, statement string) error {
	if _, err := c.ExecContext(ctx, statement, nil); !errors.Is(err, driver.ErrSkip) {
		return err
	}
	prepared, err := c.PrepareContext(ctx, statement)
	if err != nil {
		return err
	}
	_, err = prepared.(stmt).ExecContext(ctx, nil)
	return errors.Join(err, prepared.Close())
}

// readResult is a result without the driver behind it.
type readResult struct {
	rows, id int64
	idErr    error
}

func (r readResult) RowsAffected() (int64, error) { return r.rows, nil }
func (r readResult) LastInsertId() (int64, error) { return r.id, r.idErr }

// result reads the numbers at once, so that no call of the driver is left for later.
func result(inner driver.Result, err error) (driver.Result, error) {
	if err != nil {
		return nil, err
	}
	var r readResult
	r.id, r.idErr = inner.LastInsertId()
	r.rows, err = inner.RowsAffected()
	return r, err
}

func (c *conn) Prepare(query string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), query)
}

func (c *conn) PrepareContext(ctx context.Context, query string) (_ driver.Stmt, err error) {
	defer c.recover(&err)
	var inner driver.Stmt
	if p, ok := c.inner.(driver.ConnPrepareContext); ok {
		inner, err = p.PrepareContext(ctx, query)
	} else {
		inner, err = c.inner.Prepare(query)
	}
	if err != nil {
		return nil, err
	}
	return stmt{inner, c, inner.NumInput()}, nil
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(ctx context.Context, opts driver.TxOptions) (_ driver.Tx, err error) {
	defer c.recover(&err)
	b, ok := c.inner.(driver.ConnBeginTx)
	if !ok { // The only transaction of a store needs that.
		return nil, errors.New("sql: driver does not support non-default isolation level")
	}
	inner, err := b.BeginTx(ctx, opts)
	if err != nil {
		return nil, err
	}
	return tx{inner, c}, nil
}

type tx struct {
	inner driver.Tx
	conn  *conn
}

func (t tx) Commit() error   { return t.conn.call(t.inner.Commit) }
func (t tx) Rollback() error { return t.conn.call(t.inner.Rollback) }

// stmt embeds the driver's statement only for Exec and Query, which database/sql does not call on a
// statement that takes a context.
type stmt struct {
	driver.Stmt
	conn   *conn
	inputs int
}

func (s stmt) NumInput() int { return s.inputs }
func (s stmt) Close() error  { return s.conn.call(s.Stmt.Close) }

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (_ driver.Rows, err error) {
	defer s.conn.recover(&err)
	if q, ok := s.Stmt.(driver.StmtQueryContext); ok {
		return s.conn.rows(q.QueryContext(ctx, args))
	}
	return s.conn.rows(s.Query(values(args)))
}

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (_ driver.Result, err error) {
	defer s.conn.recover(&err)
	if e, ok := s.Stmt.(driver.StmtExecContext); ok {
		return result(e.ExecContext(ctx, args))
	}
	return result(s.Exec(values(args)))
}

func values(args []driver.NamedValue) []driver.Value {
	all := make([]driver.Value, len(args))
	for i, arg := range args {
		all[i] = arg.Value
	}
	return all
}

type rows struct {
	inner   driver.Rows
	conn    *conn
	columns []string
}

// rows reads the columns at once, since [driver.Rows.Columns] cannot return an error.
func (c *conn) rows(inner driver.Rows, err error) (driver.Rows, error) {
	if err != nil {
		return nil, err
	}
	return rows{inner, c, inner.Columns()}, nil
}

func (r rows) Columns() []string { return r.columns }
func (r rows) Close() error      { return r.conn.call(r.inner.Close) }

func (r rows) Next(dest []driver.Value) (err error) {
	defer r.conn.recover(&err)
	return r.inner.Next(dest)
}
