package pgstore_test

import (
	"crypto/rand"
	"database/sql"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "github.com/lib/pq"              // the driver "postgres"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// start returns the address of a new server that has the schema.
func start(t testing.TB, settings ...string) (dsn string) {
	t.Helper()
	dsn = postgres.Start(t, settings...)
	sqltest.Open(t, "pgx", dsn, pgstore.Schema())
	return dsn
}

// open is for the test itself.
func open(t testing.TB, dsn string) *sql.DB {
	t.Helper()
	return sqltest.Open(t, "pgx", dsn)
}

func newStore(t testing.TB, driver, dsn string, opts ...pgstore.Option) *pgstore.Store {
	t.Helper()
	s, err := pgstore.Open(driver, dsn, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func newGuard(t testing.TB, dsn string) *guard.Guard {
	t.Helper()
	g, err := guard.New(newStore(t, "pgx", dsn))
	require.NoError(t, err)
	return g
}

// request is one by a new owner.
func request(name string) guard.Request {
	return guard.Request{Name: name, Owner: rand.Text()[:22], TTL: 20 * time.Second, Label: "test"}
}
