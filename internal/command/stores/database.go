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

	// Layout describes the columns of a table, and on PostgreSQL the functions of holdfast beside it. The text is only for
	// comparing, and is empty if the table does not exist. Its name must be one that sqlfence accepts. The error is a
	// denial if the server hides the table from the user.
	Layout func(ctx context.Context, db *sql.DB, table string) (string, error)

	// IsDenial reports whether the server has refused a statement for want of a right.
	IsDenial func(error) bool
}

// Open returns a pool, which the caller closes.
func (d *Database) Open() *sql.DB { return sql.OpenDB(d.connector) }

const postgresLayout = `SELECT coalesce((
	SELECT md5(concat(
		ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = t.oid AND NOT attisdropped ORDER BY attnum),
		ARRAY(SELECT proname || prosrc FROM pg_proc WHERE pronamespace = t.relnamespace AND proname LIKE 'holdfast%' ORDER BY 1)))
	FROM pg_class t WHERE t.oid = to_regclass($1)), '')`

func postgresDatabase(connector driver.Connector) *Database {
	const insufficientPrivilege = "42501"
	return &Database{
		connector: connector,
		Layout: func(ctx context.Context, db *sql.DB, table string) (layout string, err error) {
			err = db.QueryRowContext(ctx, postgresLayout, table).Scan(&layout)
			return layout, err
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
		Layout: func(ctx context.Context, db *sql.DB, table string) (string, error) {
			layout, err := mysqlColumns(ctx, db, table)
			if is(err, noTable) || is(err, noDatabase) {
				return "", nil
			}
			return layout, err
		},
		IsDenial: func(err error) bool { return is(err, databaseDenied) || is(err, tableDenied) || is(err, columnDenied) },
	}
}

func mysqlColumns(ctx context.Context, db *sql.DB, table string) (string, error) {
	quoted := "`" + strings.ReplaceAll(table, ".", "`.`") + "`"
	rows, err := db.QueryContext(ctx, "SHOW COLUMNS FROM "+quoted) //nolint:gosec // A name cannot be a parameter, and the caller has validated it.
	if err != nil {
		return "", err
	}
	defer rows.Close()
	var names []string
	for rows.Next() {
		var name string
		var other any // The other columns are Type, Null, Key, Default and Extra.
		if err := rows.Scan(&name, &other, &other, &other, &other, &other); err != nil {
			return "", err
		}
		names = append(names, name)
	}
	return strings.Join(names, ","), rows.Err()
}
