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

// The certificate of a secret manager used to be taken for that of the database.
func TestACertificateErrorOfTheConnectorIsAnOutage(t *testing.T) {
	for _, text := range []string{
		`Get "https://vault.invalid": tls: failed to verify certificate: x509: certificate signed by unknown authority`,
		"remote error: tls: expired certificate",
		"the secret manager does not support TLS",
	} {
		cause := errors.New(text)
		err := list(t.Context(), openConnector(t, connectFunc(func() (driver.Conn, error) { return nil, cause })))
		requireOutage(t, err)
		require.ErrorIs(t, err, cause)
	}
}

func TestARefusalThatAConnectorPassesOnIsFinal(t *testing.T) {
	for _, text := range []string{"Error 1045: Access denied", "TLS requested but server does not support TLS"} {
		s := openConnector(t, connectFunc(func() (driver.Conn, error) { return nil, errors.New(text) }))
		assert.True(t, retry.IsPermanent(list(t.Context(), s)), text)
	}
}

func TestAPanicOfTheConnectorFailsItsCall(t *testing.T) {
	s := openConnector(t, connectFunc(func() (driver.Conn, error) { panic("a bug") }))
	assert.True(t, storekit.IsPanic(list(t.Context(), s)))
}
