// Package sqltest opens SQL databases and their stores for the rest of a test. The caller imports
// the driver.
package sqltest

import (
	"database/sql"
	"testing"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Open returns a database on which it has run the statements, such as a schema.
func Open(t testing.TB, driver, dsn string, statements ...string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	proc.Check(t, err)
	t.Cleanup(func() { _ = db.Close() })
	for _, statement := range statements {
		_, err := db.ExecContext(t.Context(), statement)
		proc.Check(t, err)
	}
	return db
}

// PostgresStore returns a store that uses the driver "pgx". It does not create the schema.
func PostgresStore(t testing.TB, dsn string, opts ...pgstore.Option) *pgstore.Store {
	t.Helper()
	s, err := pgstore.Open("pgx", dsn, opts...)
	proc.Check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// MySQLStore is [PostgresStore] for MySQL and MariaDB, with the driver "mysql".
func MySQLStore(t testing.TB, dsn string) *mysqlstore.Store {
	t.Helper()
	s, err := mysqlstore.Open("mysql", dsn)
	proc.Check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}
