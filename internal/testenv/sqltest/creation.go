package sqltest

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

var errHeldBack = errors.New("the test holds this statement back")

// HeldBackCreation has a store on MySQL ask for r.Name, which must have no row. It returns the statement that
// would create the row with the grant, and which the test can deliver late. The store first locks the name "first".
func HeldBackCreation(t testing.TB, dsn string, r guard.Request) (statement string) {
	t.Helper()
	c := &withholding{inner: Open(t, "mysql", dsn).Driver(), dsn: dsn, name: fmt.Sprintf("X'%x'", r.Name)}
	s, err := mysqlstore.OpenConnector(c)
	require.NoError(t, err)
	defer s.Close()

	first, err := s.Acquire(t.Context(), guard.Request{Name: "first", Owner: r.Owner, TTL: r.TTL})
	require.NoError(t, err)
	require.NoError(t, s.Release(t.Context(), first))
	_, err = s.Acquire(t.Context(), r)
	require.ErrorIs(t, err, errHeldBack)
	return *c.statement.Load()
}

// withholding is a connector whose connections do not send the INSERT for one name.
type withholding struct {
	inner     driver.Driver
	dsn, name string
	statement atomic.Pointer[string]
}

func (w *withholding) Driver() driver.Driver { return w.inner }

func (w *withholding) Connect(context.Context) (driver.Conn, error) {
	conn, err := w.inner.Open(w.dsn)
	if err != nil {
		return nil, err
	}
	return withholdingConn{conn, conn.(driver.QueryerContext), w}, nil
}

type withholdingConn struct {
	driver.Conn
	driver.QueryerContext

	connector *withholding
}

func (c withholdingConn) ExecContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	if strings.HasPrefix(statement, "INSERT") && strings.Contains(statement, c.connector.name) {
		c.connector.statement.Store(&statement)
		return nil, errHeldBack
	}
	return c.Conn.(driver.ExecerContext).ExecContext(ctx, statement, args)
}
