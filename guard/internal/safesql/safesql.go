// Package safesql opens a database whose driver cannot panic, and whose dials cannot hang. [Primary] keeps a
// store from using a server that a failover has replaced.
//
// It is not enough to recover around the calls of database/sql. That package also calls the driver on
// goroutines of its own, to connect and to close, and after a panic it keeps the connection's lock or its
// slot in the pool for ever. So each panic becomes an error before database/sql sees it.
package safesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const panicked = "panic"

// Login is what a store adds to the opening of each connection. The zero value adds nothing.
type Login struct {
	// Around is called for each dial, also for a spare one. It may call login again after an error, or not at
	// all. It returns nil if and only if its last call has succeeded.
	Around func(ctx context.Context, login func() error) error

	// Setup has the statements that a new connection runs first. The connection is used even if the server rejects them.
	Setup []string
}

// Open is like [sql.Open]. A panic of the driver fails its statement with an error of
// [storekit.Recovered], and the connection is not used again. Arguments of statements must be of the
// types of [driver.Value], since the driver's own conversions are hidden.
//
// A dial takes up to [ConnectLimit], whatever its caller's context does, so a caller that has to return in
// time needs [storekit.Await]. Closing the database ends its dials.
func Open(name, dsn string, login Login) (_ *sql.DB, err error) {
	defer storekit.Recover(panicked, &err)
	plain, err := sql.Open(name, dsn)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(newConnector(plain, login)), nil
}

// OpenConnector is like [sql.OpenDB], and otherwise like [Open]. It never closes c, so several
// databases can share one.
func OpenConnector(c driver.Connector, login Login) *sql.DB {
	return sql.OpenDB(newConnector(sql.OpenDB(borrowed{c}), login))
}

// borrowed hides the Close method of a connector, which [sql.DB.Close] would call.
type borrowed struct{ driver.Connector }

// Conn is like [sql.DB.Conn], but returns no connection once ctx has ended, as it may have during a dial.
// A statement would then fail and cost the new connection, which now serves the next caller.
func Conn(ctx context.Context, db *sql.DB) (*sql.Conn, error) {
	conn, err := db.Conn(ctx)
	if err == nil && ctx.Err() != nil {
		_ = conn.Close()
		return nil, ctx.Err()
	}
	return conn, err
}

// DriverPackage returns the import path of the package that implements c, which is a connection of [Open] or
// [OpenConnector]. That is the outermost wrapper around the driver, or the driver itself. It is "" if c is closed.
func DriverPackage(c *sql.Conn) string {
	own, err := unwrap(c)
	if err != nil {
		return ""
	}
	inner := reflect.TypeOf(own.inner)
	if inner.Kind() == reflect.Pointer {
		inner = inner.Elem()
	}
	return inner.PkgPath()
}
