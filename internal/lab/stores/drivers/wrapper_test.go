// Package drivers_test tests the SQL stores behind drivers that wrap others.
package drivers_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// editingDriver changes the DSN, as a wrapper does that adds a password, TLS or a tenant's schema. It
// returns the inner driver's connector, whose method Driver returns the inner driver.
type editingDriver struct {
	driver.Driver
	suffix string
}

func (d editingDriver) Open(dsn string) (driver.Conn, error) { return d.Driver.Open(dsn + d.suffix) }

func (d editingDriver) OpenConnector(dsn string) (driver.Connector, error) {
	return d.Driver.(driver.DriverContext).OpenConnector(dsn + d.suffix)
}

func editing(inner driver.Driver, suffix string) string {
	name := rand.Text()
	sql.Register(name, editingDriver{inner, suffix})
	return name
}

func TestPostgreSQLConnectsThroughTheRegisteredWrapper(t *testing.T) {
	dsn, tenant := postgres.Start(t), "&search_path=tenant"
	wrapper := editing(stdlib.GetDefaultDriver(), tenant)
	sqltest.Open(t, "pgx", dsn, "CREATE SCHEMA tenant;"+pgstore.Schema())
	sqltest.Open(t, wrapper, dsn, pgstore.Schema())
	name := func(driver, dsn string) guard.Name {
		s, err := pgstore.Open(driver, dsn)
		require.NoError(t, err)
		t.Cleanup(func() { _ = s.Close() })
		g, err := guard.New(s)
		require.NoError(t, err)
		return g.Name("x")
	}

	require.NoError(t, guard.Do(t.Context(), name("pgx", dsn+tenant), func(context.Context) error {
		ran, err := guard.Try(t.Context(), name(wrapper, dsn), func(context.Context) error { return nil })
		assert.False(t, ran, "two holders: the store has bypassed the wrapper and used the schema public")
		return err
	}))
}

func TestMySQLConnectsThroughTheRegisteredWrapper(t *testing.T) {
	dsn := mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN()
	dsn = dsn[:len(dsn)-len(mysqlserver.Database)]
	wrapper := editing(&mysql.MySQLDriver{}, mysqlserver.Database)
	sqltest.Open(t, wrapper, dsn, mysqlstore.Schema())
	s, err := mysqlstore.Open(wrapper, dsn)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Check(t.Context()))
}
