package stores

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// Database reaches the tables beside those of an SQL store, as the store's user.
type Database struct {
	connector driver.Connector

	// HasTable reports whether a table exists. Its name must be one that sqlfence accepts. The error is a
	// denial if the server hides that from the user.
	HasTable func(ctx context.Context, db *sql.DB, table string) (bool, error)

	// IsDenial reports whether the server has refused a statement for want of a right.
	IsDenial func(error) bool
}

// Open returns a pool, which the caller closes.
func (d *Database) Open() *sql.DB { return sql.OpenDB(d.connector) }

func postgresDatabase(connector driver.Connector) *Database {
	const insufficientPrivilege = "42501"
	return &Database{
		connector: connector,
		HasTable: func(ctx context.Context, db *sql.DB, table string) (exists bool, err error) {
			err = db.QueryRowContext(ctx, "SELECT to_regclass($1) IS NOT NULL", table).Scan(&exists)
			return exists, err
		},
		IsDenial: func(err error) bool {
			e, ok := errors.AsType[*pgconn.PgError](err)
			return ok && e.Code == insufficientPrivilege
		},
	}
}

func mysqlDatabase(connector driver.Connector) *Database {
	const databaseDenied, noDatabase, tableDenied, columnDenied, noTable = 1044, 1049, 1142, 1143, 1146
	is := func(err error, number uint16) bool { return errors.Is(err, &mysql.MySQLError{Number: number}) }
	return &Database{
		connector: connector,
		// information_schema would show a table without rights as missing.
		HasTable: func(ctx context.Context, db *sql.DB, table string) (bool, error) {
			quoted := "`" + strings.ReplaceAll(table, ".", "`.`") + "`"
			_, err := db.ExecContext(ctx, "SHOW COLUMNS FROM "+quoted) //nolint:gosec // A name cannot be a parameter, and the caller has validated it.
			if is(err, noTable) || is(err, noDatabase) {
				return false, nil
			}
			return err == nil, err
		},
		IsDenial: func(err error) bool { return is(err, databaseDenied) || is(err, tableDenied) || is(err, columnDenied) },
	}
}
