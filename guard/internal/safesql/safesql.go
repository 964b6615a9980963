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
	"io"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const panicked = "panic"

// Open is like [sql.Open]. A panic of the driver fails its statement with an error of
// [storekit.Recovered], and the connection is not used again. Arguments of statements must be of the
// types of [driver.Value], since the driver's own conversions are hidden.
func Open(name, dsn string) (_ *sql.DB, err error) {
	defer storekit.Recover(panicked, &err)
	plain, err := sql.Open(name, dsn) // There is no other way to look up a driver. It does not connect.
	if err != nil {
		return nil, err
	}
	c := connector{driver: plain.Driver(), dsn: dsn}
	_ = plain.Close()
	if d, ok := c.driver.(driver.DriverContext); ok {
		if c.inner, err = d.OpenConnector(dsn); err != nil {
			return nil, err
		}
	}
	return sql.OpenDB(c), nil
}

type connector struct {
	driver driver.Driver
	dsn    string
	inner  driver.Connector // It is nil if the driver has none.
}

func (c connector) Driver() driver.Driver { return c.driver }

func (c connector) Connect(ctx context.Context) (_ driver.Conn, err error) {
	defer storekit.Recover(panicked, &err)
	var inner driver.Conn
	if c.inner != nil {
		inner, err = c.inner.Connect(ctx)
	} else {
		inner, err = c.driver.Open(c.dsn)
	}
	if err != nil {
		return nil, err
	}
	return &conn{inner: inner}, nil
}

func (c connector) Close() error {
	if closer, ok := c.inner.(io.Closer); ok {
		return storekit.Call(panicked, closer.Close)
	}
	return nil
}
