// Package safesql opens a database whose driver cannot panic.
//
// It is not enough to recover around the calls of database/sql. That package also calls the driver on
// goroutines of its own, to connect and to close, and after a panic it keeps the connection's lock or its
// slot in the pool for ever. So each panic becomes an error before database/sql sees it.
package safesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const panicked = "panic"

// Open is like [sql.Open]. A panic of the driver fails its statement with an error of
// [storekit.Recovered], and the connection is not used again. Arguments of statements must be of the
// types of [driver.Value], since the driver's own conversions are hidden.
//
// Each new connection first runs the setup statements. It is used even if the server rejects them.
func Open(name, dsn string, setup ...string) (_ *sql.DB, err error) {
	defer storekit.Recover(panicked, &err)
	plain, err := sql.Open(name, dsn)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector{plain, setup}), nil
}

// OpenConnector is like [sql.OpenDB], and otherwise like [Open]. It never closes c, so several
// databases can share one.
func OpenConnector(c driver.Connector, setup ...string) *sql.DB {
	return sql.OpenDB(connector{sql.OpenDB(borrowed{c}), setup})
}

// borrowed hides the Close method of a connector, which [sql.DB.Close] would call.
type borrowed struct{ driver.Connector }

// connector takes its connections from an ordinary database, which is the only way to reach the driver
// that is registered under a name. [sql.DB.Driver] may return the driver inside the user's wrapper,
// whose settings, such as a schema, would then be lost.
//
// That database has no limit and keeps no idle connection. So it calls the driver only to connect and
// to close, on the caller's goroutine, and a panic there costs it nothing.
type connector struct {
	plain *sql.DB
	setup []string
}

func (c connector) Driver() driver.Driver { return c.plain.Driver() }

func (c connector) Connect(ctx context.Context) (_ driver.Conn, err error) {
	defer storekit.Recover(panicked, &err)
	lent, err := c.plain.Conn(ctx)
	if err != nil {
		return nil, err
	}
	safe := &conn{lent: lent}
	// The driver's connection is used beyond Raw. That is safe only because nothing else has lent,
	// and database/sql does not touch a connection while it is checked out.
	err = lent.Raw(func(inner any) error {
		safe.inner = inner.(driver.Conn)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, statement := range c.setup {
		err := safe.setUp(ctx, statement)
		if err != nil && (ctx.Err() != nil || errors.Is(err, driver.ErrBadConn) || !safe.IsValid()) {
			_ = safe.Close()
			return nil, fmt.Errorf("setting up a connection: %w", err)
		}
	}
	return safe, nil
}

func (c connector) Close() error { return storekit.Call(panicked, c.plain.Close) }
