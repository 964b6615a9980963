package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/retry"
)

type connectFunc func() (driver.Conn, error)

func (f connectFunc) Connect(context.Context) (driver.Conn, error) { return f() }
func (connectFunc) Driver() driver.Driver                          { return nil }

func openConnector(t *testing.T, c driver.Connector) *mysqlstore.Store {
	t.Helper()
	s, err := mysqlstore.OpenConnector(c)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func list(ctx context.Context, s *mysqlstore.Store) error {
	return s.List(ctx, func(guard.State) bool { return true })
}

func TestOpenConnectorRefusesNil(t *testing.T) {
	_, err := mysqlstore.OpenConnector(nil)
	require.ErrorIs(t, err, guard.ErrInvalid)
}

func TestAnErrorOfTheConnectorIsAnOutage(t *testing.T) {
	down := errors.New("the secret manager is down")
	s := openConnector(t, connectFunc(func() (driver.Conn, error) { return nil, down }))
	err := list(t.Context(), s)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorIs(t, err, down)
	assert.False(t, retry.IsPermanent(err))
	assert.Empty(t, s.Address())
}

func TestAPanicOfTheConnectorFailsItsCall(t *testing.T) {
	s := openConnector(t, connectFunc(func() (driver.Conn, error) { panic("a bug") }))
	assert.True(t, storekit.IsPanic(list(t.Context(), s)))
}
