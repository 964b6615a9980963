// Package sqlfence_test tests fence/sqlfence on real databases.
package sqlfence_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// database is one that has the table of marks and a table of accounts.
type database struct {
	*sql.DB

	fences *sqlfence.Fence
	level  sql.IsolationLevel

	dialect      sqlfence.Dialect
	countBlocked string // It selects the number of transactions that wait for a row, and is empty for SQLite.
}

// withTable returns db with a new table of marks.
func (db database) withTable(t *testing.T, table string) database {
	t.Helper()
	var err error
	db.fences, err = sqlfence.New(db.dialect, table)
	require.NoError(t, err)
	_, err = db.ExecContext(t.Context(), db.fences.Schema())
	require.NoError(t, err)
	return db
}

var all = []sql.IsolationLevel{sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable}

// Each promise is kept by each database, at each isolation level that it has.
func TestRealDatabases(t *testing.T) {
	promises := []struct {
		name string
		test func(*testing.T, database)
	}{
		{"tokens may not fall and equal ones are the same owner's", tokensMayNotFall},
		{"a late write loses an update without Raise only", lateWriteLosesAnUpdate},
		{"the next holder waits for an open transaction and reads what it wrote", nextHolderWaits},
		{"each lock of several can be raised", eachOfSeveral},
		{"the mark of a second lock is read as it is", secondMarkIsReadAsItIs},
		{"InTx ends what it began", inTxEnds},
		{"a refused InTx holds nothing", refusedInTxHoldsNothing},
		{"InTx within InTx is refused", inTxWithinInTxIsRefused},
		{"a stale holder of an outer lock is refused", staleOuterLockIsRefused},
		{"an outer lock allows one transaction at a time", outerLockAllowsOneTransactionAtATime},
		{"InTx is refused inside any open transaction with its lock", outerTransactionsCountToo},
		{"one statement raises 256 marks", marksShareStatements},
		{"one stale token among many refuses the whole", oneStaleTokenRefusesAll},
		{"the same names in opposite orders do not deadlock", oppositeOrdersDoNotDeadlock},
		{"the marks of other names stay unlocked", otherMarksStayUnlocked},
	}
	const (
		blockedInPostgres = "SELECT count(*) FROM pg_locks WHERE NOT granted"
		blockedInMariaDB  = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Innodb_row_lock_current_waits'"
		blockedInMySQL    = "SELECT count(*) FROM performance_schema.data_locks WHERE lock_status = 'WAITING'"
	)
	for _, d := range []struct {
		name         string
		dialect      sqlfence.Dialect
		countBlocked string
		open         func(t *testing.T) (*sql.DB, error)
		levels       []sql.IsolationLevel
	}{
		{"postgres", sqlfence.Postgres, blockedInPostgres, func(t *testing.T) (*sql.DB, error) {
			pool, err := pgxpool.New(t.Context(), postgres.Start(t))
			require.NoError(t, err)
			t.Cleanup(pool.Close)
			return stdlib.OpenDBFromPool(pool), nil
		}, all},
		{"mysql", sqlfence.MySQL, blockedInMySQL, func(t *testing.T) (*sql.DB, error) {
			return sql.Open("mysql", mysqlserver.Use(t, mysqlserver.MySQL, mysqlserver.NoSync).DSN())
		}, all},
		{"mariadb", sqlfence.MySQL, blockedInMariaDB, func(t *testing.T) (*sql.DB, error) {
			return sql.Open("mysql", mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN())
		}, all},
		{"sqlite", sqlfence.SQLite, "", func(t *testing.T) (*sql.DB, error) {
			return sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "db")+"?_pragma=busy_timeout(1000)")
		}, []sql.IsolationLevel{sql.LevelDefault}},
	} {
		t.Run(d.name, func(t *testing.T) {
			db, err := d.open(t)
			require.NoError(t, err)
			t.Cleanup(func() { _ = db.Close() })
			fences, err := sqlfence.New(d.dialect, "holdfast_fence")
			require.NoError(t, err)
			for range 2 { // a migration may run it again
				_, err = db.Exec(fences.Schema())
				require.NoError(t, err)
			}
			_, err = db.Exec("CREATE TABLE accounts (name VARCHAR(200) PRIMARY KEY, balance BIGINT NOT NULL)")
			require.NoError(t, err)
			t.Run("a table may have a reserved word for its name", func(t *testing.T) {
				tokensMayNotFall(t, database{DB: db, dialect: d.dialect}.withTable(t, "Order"))
			})
			for _, level := range d.levels {
				for _, promise := range promises {
					db := database{db, fences, level, d.dialect, d.countBlocked}
					t.Run(level.String()+"/"+promise.name, func(t *testing.T) { promise.test(t, db) })
					db.awaitIdle(t)
				}
			}
		})
	}
}

// awaitIdle waits until every connection is back in the pool. When the context of a transaction ends,
// database/sql rolls it back on another goroutine, which may finish after later transactions.
func (db database) awaitIdle(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool { return db.Stats().InUse == 0 }, time.Minute, time.Millisecond, "a connection is still in use")
}

// account makes one with 10 in it, named after the test.
func (db database) account(t *testing.T) (name string) {
	name = strings.ReplaceAll(t.Name(), "'", "")
	_, err := db.Exec("INSERT INTO accounts VALUES ('" + name + "', 10)")
	require.NoError(t, err)
	return name
}

func (db database) begin(ctx context.Context, t *testing.T) *sql.Tx {
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: db.level})
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

type querier interface {
	QueryRow(query string, args ...any) *sql.Row
}

func balance(t *testing.T, q querier, account string) (sum int) {
	require.NoError(t, q.QueryRow("SELECT balance FROM accounts WHERE name = '"+account+"'").Scan(&sum))
	return sum
}

func set(t *testing.T, tx *sql.Tx, account string, sum string) {
	_, err := tx.Exec("UPDATE accounts SET balance = " + sum + " WHERE name = '" + account + "'")
	require.NoError(t, err)
}

// under is the context that a lock gives to its work.
func under(ctx context.Context, name string, token fence.Token, owner string) context.Context {
	return fence.NewContext(ctx, fence.Grant{Name: name, Token: token, Owner: owner}, nil)
}
