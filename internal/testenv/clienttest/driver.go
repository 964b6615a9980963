package clienttest

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
)

// These are further steps of a database/sql driver. Each may panic, but cannot fail.
const (
	NextRow   = "Rows.Next"
	CloseRows = "Rows.Close"
	CloseConn = "Conn.Close"
)

// Driver registers a driver that passes its calls to inner, and returns its name. It reports a failure
// of a statement as [driver.ErrBadConn], after which database/sql may send the statement again.
func (f *Faults) Driver(inner driver.Driver) string {
	name := rand.Text()
	sql.Register(name, faultyDriver{inner, f})
	return name
}

type faultyDriver struct {
	driver.Driver
	faults *Faults
}

func (d faultyDriver) Open(dsn string) (driver.Conn, error) {
	if err := d.faults.At(Connect); err != nil {
		return nil, err
	}
	conn, err := d.Driver.Open(dsn)
	if err != nil {
		return nil, err
	}
	return faultyConn{conn, d.faults}, nil
}

type faultyConn struct {
	driver.Conn
	faults *Faults
}

func (c faultyConn) Close() error {
	defer c.faults.At(CloseConn) //nolint:errcheck // The step cannot fail.
	return c.Conn.Close()
}

func (c faultyConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if c.faults.At(Send) != nil {
		return nil, driver.ErrBadConn
	}
	result, err := c.Conn.(driver.ExecerContext).ExecContext(ctx, query, args)
	if c.faults.At(Answer) != nil {
		return nil, driver.ErrBadConn
	}
	return result, err
}

func (c faultyConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if c.faults.At(Send) != nil {
		return nil, driver.ErrBadConn
	}
	rows, err := c.Conn.(driver.QueryerContext).QueryContext(ctx, query, args)
	if err != nil {
		return nil, err
	}
	return faultyRows{rows, c.faults}, nil
}

type faultyRows struct {
	driver.Rows
	faults *Faults
}

func (r faultyRows) Next(values []driver.Value) error {
	_ = r.faults.At(NextRow)
	return r.Rows.Next(values)
}

// Close is the step Answer too, since only the end of the rows shows that a statement has committed.
func (r faultyRows) Close() error {
	err := r.Rows.Close()
	_ = r.faults.At(CloseRows)
	if r.faults.At(Answer) != nil {
		return driver.ErrBadConn
	}
	return err
}
