package safesql_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// fake is a driver that has only prepared statements, and also all its parts.
type fake struct {
	panicsIn string
	opened   int
}

func (f *fake) at(method string) error {
	if f.panicsIn == method {
		panic("a bug")
	}
	return nil
}

func (f *fake) Open(string) (driver.Conn, error)    { f.opened++; return f, f.at("Open") }
func (f *fake) Prepare(string) (driver.Stmt, error) { return f, f.at("Prepare") }
func (f *fake) Begin() (driver.Tx, error)           { return nil, errors.ErrUnsupported }
func (f *fake) Close() error                        { return f.at("Close") }
func (f *fake) Ping(context.Context) error          { return f.at("Ping") }
func (f *fake) ResetSession(context.Context) error  { return f.at("ResetSession") }
func (f *fake) IsValid() bool                       { return f.at("IsValid") == nil }
func (f *fake) Commit() error                       { return f.at("Commit") }
func (f *fake) Rollback() error                     { return f.at("Rollback") }
func (f *fake) NumInput() int                       { _ = f.at("NumInput"); return 1 }
func (f *fake) Columns() []string                   { _ = f.at("Columns"); return nil }
func (f *fake) Next([]driver.Value) error           { _ = f.at("Next"); return io.EOF }
func (f *fake) LastInsertId() (int64, error)        { return 0, nil }
func (f *fake) RowsAffected() (int64, error)        { return 1, f.at("RowsAffected") }

func (f *fake) Exec([]driver.Value) (driver.Result, error) { return f, f.at("Exec") }
func (f *fake) Query([]driver.Value) (driver.Rows, error)  { return f, f.at("Query") }

func (f *fake) BeginTx(context.Context, driver.TxOptions) (driver.Tx, error) {
	return f, f.at("BeginTx")
}

// open returns a database with room for one connection, so that a lost one blocks it.
func (f *fake) open(t *testing.T) *sql.DB {
	name := rand.Text()
	sql.Register(name, f)
	db, err := safesql.Open(name, "", safesql.Login{})
	require.NoError(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func useAll(db *sql.DB) error {
	_, execErr := db.Exec("", 1)
	queryErr := db.QueryRow("", 1).Scan()
	if errors.Is(queryErr, sql.ErrNoRows) {
		queryErr = nil
	}
	errs := []error{execErr, queryErr, db.Ping()}
	for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
		tx, err := db.Begin()
		if err == nil {
			err = end(tx)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func TestAPanicCostsAnErrorAndItsConnection(t *testing.T) {
	for _, method := range []string{"Open", "Prepare", "NumInput", "Exec", "RowsAffected", "Query", "Columns", "Next", "Close", "Ping", "BeginTx", "Commit", "Rollback"} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{panicsIn: method}
			db := f.open(t)
			assert.True(t, storekit.IsPanic(useAll(db)), method)
			f.panicsIn = ""
			assert.NoError(t, useAll(db), method)
			assert.Greater(t, f.opened, 1, method)
		})
	}
}

func TestAPanicBetweenStatementsCostsOnlyItsConnection(t *testing.T) {
	for method, opened := range map[string]int{"": 1, "ResetSession": 5, "IsValid": 5} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{panicsIn: method}
			assert.NoError(t, useAll(f.open(t)), method)
			assert.Equal(t, opened, f.opened, method)
		})
	}
}

// database/sql connects on a goroutine of its own for a statement that waits for a connection.
func TestAPanicOnAGoroutineOfThePoolCostsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := new(fake)
		db := f.open(t)
		only, err := db.Conn(t.Context())
		require.NoError(t, err)
		failed := make(chan error)
		go func() { failed <- db.Ping() }()
		synctest.Wait()
		f.panicsIn = "Open"
		_ = only.Raw(func(any) error { return driver.ErrBadConn })
		assert.True(t, storekit.IsPanic(<-failed))
	})
}

// wrapper returns the connector of another driver, as one does that only adds a setting to the DSN.
type wrapper struct {
	driver.Driver
	connector *innerConnector
}

func (w wrapper) OpenConnector(string) (driver.Connector, error) { return w.connector, nil }

type innerConnector struct{ open, connects, closes int }

func (*innerConnector) Driver() driver.Driver { return new(fake) }
func (c *innerConnector) Close() error        { c.closes++; return nil }

func (c *innerConnector) Connect(context.Context) (driver.Conn, error) {
	c.open++
	c.connects++
	return countedConn{new(fake), &c.open}, nil
}

type countedConn struct {
	*fake
	open *int
}

func (c countedConn) Close() error { *c.open--; return nil }

func TestTheRegisteredDriverMakesTheConnectionsAndAllAreClosed(t *testing.T) {
	name, c := rand.Text(), new(innerConnector)
	sql.Register(name, wrapper{connector: c})
	db, err := safesql.Open(name, "", safesql.Login{})
	require.NoError(t, err)
	require.NoError(t, useAll(db))
	assert.Equal(t, innerConnector{open: 1, connects: 1}, *c)
	require.NoError(t, db.Close())
	assert.Equal(t, innerConnector{connects: 1, closes: 1}, *c)
}

func TestAConnectorOfTheUserIsNeverClosed(t *testing.T) {
	c := new(innerConnector)
	for range 2 {
		db := safesql.OpenConnector(c, safesql.Login{})
		require.NoError(t, useAll(db))
		require.NoError(t, db.Close())
	}
	assert.Equal(t, innerConnector{connects: 2}, *c)
}

func (f *fake) Connect(context.Context) (driver.Conn, error) { return f.Open("") }
func (f *fake) Driver() driver.Driver                        { return f }

func TestAPanicOfAConnectorOrItsConnectionCostsAnError(t *testing.T) {
	for _, method := range []string{"Open", "Exec"} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{panicsIn: method}
			db := safesql.OpenConnector(f, safesql.Login{})
			defer db.Close()
			db.SetMaxOpenConns(1)
			assert.True(t, storekit.IsPanic(useAll(db)), method)
			f.panicsIn = ""
			assert.NoError(t, useAll(db), method)
		})
	}
}

// setupConn fails the statement "setup", and counts how often it gets it.
type setupConn struct {
	countedConn
	err    error
	setups *int
}

func (c setupConn) Connect(context.Context) (driver.Conn, error) { *c.open++; return c, nil }

func (c setupConn) Prepare(query string) (driver.Stmt, error) {
	if query != "setup" {
		return c.fake, nil
	}
	*c.setups++
	return c.fake, c.err
}

func TestAConnectionIsSetUpOnceAndUsedUnlessThatBreaksIt(t *testing.T) {
	for _, tc := range []struct {
		err      error
		panicsIn string
		usable   bool
	}{
		{usable: true},
		{err: errors.New("unknown variable"), usable: true},
		{err: driver.ErrBadConn},
		{panicsIn: "Exec"},
	} {
		var open, setups int
		db := safesql.OpenConnector(setupConn{countedConn{&fake{panicsIn: tc.panicsIn}, &open}, tc.err, &setups}, safesql.Login{Setup: []string{"setup"}})
		if tc.usable {
			require.NoError(t, useAll(db))
			assert.Equal(t, 1, setups)
		} else {
			require.ErrorContains(t, db.Ping(), "setting up")
			assert.Zero(t, open)
		}
		require.NoError(t, db.Close())
	}
}
