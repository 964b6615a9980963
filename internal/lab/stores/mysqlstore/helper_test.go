package mysqlstore_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// servers are shared, and end with the test binary. A test that crashes or reconfigures one, or
// reads its counters, must not call t.Parallel.
var servers = map[mysqlserver.Flavor]func() (*mysqlserver.Server, error){}

func TestMain(m *testing.M) {
	_ = mysql.SetLogger(&mysql.NopLogger{})
	for _, f := range []mysqlserver.Flavor{mysqlserver.MariaDB, mysqlserver.MySQL} {
		servers[f] = sync.OnceValues(func() (*mysqlserver.Server, error) {
			// Commits reach the operating system but not the disk, since tests kill only processes.
			return mysqlserver.Start(f, "--log-bin=binlog", "--sync-binlog=0", "--innodb-flush-log-at-trx-commit=2")
		})
	}
	os.Exit(m.Run())
}

// database is one test's own database with the table.
type database struct {
	flavor    mysqlserver.Flavor
	server    *mysqlserver.Server
	name, dsn string
	admin     *sql.DB
}

// onBoth runs test on MariaDB and on MySQL.
func onBoth(t *testing.T, test func(*testing.T, database)) {
	t.Helper()
	for flavor, start := range servers {
		t.Run(string(flavor), func(t *testing.T) {
			t.Parallel()
			server, err := start()
			proc.Check(t, err)
			test(t, database{flavor: flavor, name: "d" + strings.ToLower(rand.Text())}.createOn(t, server))
		})
	}
}

// atOnce runs each test on both servers, with a database of its own. It is for tests that mostly wait,
// of which t.Parallel would run only as many as there are cores.
func atOnce(t *testing.T, tests map[string]func(*testing.T, database)) {
	t.Helper()
	onBoth(t, func(t *testing.T, d database) {
		var all sync.WaitGroup
		for name, test := range tests {
			own := database{flavor: d.flavor, name: "d" + strings.ToLower(rand.Text())}
			all.Go(func() { t.Run(name, func(t *testing.T) { test(t, own.createOn(t, d.server)) }) })
		}
		all.Wait()
	})
}

func (d database) createOn(t *testing.T, server *mysqlserver.Server) database {
	t.Helper()
	d.server, d.admin = server, connect(t, server.DSN())
	d.exec(t, "CREATE DATABASE "+d.name)
	d.dsn = strings.TrimSuffix(server.DSN(), mysqlserver.Database) + d.name
	d.admin = connect(t, d.dsn)
	d.exec(t, mysqlstore.Schema())
	return d
}

func connect(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	return sqltest.Open(t, "mysql", dsn)
}

func (d database) exec(t *testing.T, statement string, args ...any) {
	t.Helper()
	_, err := d.admin.Exec(statement, args...)
	require.NoError(t, err)
}

// row returns the first row of a query's result.
func (d database) row(t *testing.T, query string) []string {
	t.Helper()
	rows, err := d.admin.Query(query)
	require.NoError(t, err)
	defer rows.Close()
	require.True(t, rows.Next(), "%s: %v", query, rows.Err())
	values, err := rows.Columns()
	require.NoError(t, err)
	targets := make([]any, len(values))
	for i := range values {
		targets[i] = &values[i]
	}
	require.NoError(t, rows.Scan(targets...))
	return values
}

// open returns the store of a new process.
func open(t *testing.T, dsn string) *mysqlstore.Store {
	t.Helper()
	return sqltest.MySQLStore(t, dsn)
}

// lockOn returns the name "x" in a new process.
func lockOn(t *testing.T, dsn string, opts ...guard.Option) guard.Name {
	t.Helper()
	g, err := guard.New(open(t, dsn), opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	return g.Name("x")
}

func request(name string) guard.Request {
	return guard.Request{Name: name, Owner: rand.Text()[:22], TTL: 10 * time.Minute}
}

func acquire(t *testing.T, s guard.Store, name string) guard.Lease {
	t.Helper()
	l, err := s.Acquire(t.Context(), request(name))
	require.NoError(t, err, name)
	return l
}

// refusal returns the error of an attempt on the name "x".
func refusal(t *testing.T, s guard.Store) error {
	t.Helper()
	_, err := s.Acquire(t.Context(), request("x"))
	require.Error(t, err)
	return err
}

func permanent(err error) bool {
	var p interface{ Permanent() bool }
	return errors.As(err, &p) && p.Permanent()
}

func nothing(context.Context) error { return nil }

// after returns a DSN whose sessions see a clock that stands at 2030-01-01 00:00 UTC plus elapsed.
func (d database) after(elapsed time.Duration) string {
	return fmt.Sprint(d.dsn, "?timestamp=", 1893456000+int64(elapsed.Seconds()))
}

// create inserts the rows of free names that have been idle for long.
func (d database) create(t *testing.T, names ...any) {
	t.Helper()
	rows := strings.Repeat(`,(?, 'v', '{"format":1}', 0)`, len(names))
	d.exec(t, "INSERT holdfast (name, version, record, discard) VALUES "+rows[1:], names...)
}

func (d database) setGlobal(t *testing.T, variable string, value, afterwards int) {
	t.Helper()
	d.exec(t, fmt.Sprintf("SET GLOBAL %s = %d", variable, value))
	t.Cleanup(func() { d.exec(t, fmt.Sprintf("SET GLOBAL %s = %d", variable, afterwards)) })
}
