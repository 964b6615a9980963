// Package failover_test has the failovers in which the former primary of an SQL store keeps running.
package failover_test

import (
	"database/sql"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "github.com/lib/pq"              // the driver "postgres"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

type store interface {
	guard.Store
	guard.Saver
}

// pair is a primary whose commits wait for its replica.
type pair struct {
	first, second string // the addresses of the primary and the replica
	replication   *link.Link
	promote       func()
	sessions      func() int // of the stores on the first server
	open          func(address string) store
}

// onEachPair runs test with new servers for each driver and kind of server.
func onEachPair(t *testing.T, test func(*testing.T, pair)) {
	t.Helper()
	_ = mysql.SetLogger(&mysql.NopLogger{})
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			test(t, postgresPair(t, driver))
		})
	}
	for _, flavor := range []mysqlserver.Flavor{mysqlserver.MariaDB, mysqlserver.MySQL} {
		t.Run(string(flavor), func(t *testing.T) {
			t.Parallel()
			test(t, mysqlPair(t, flavor))
		})
	}
}

func execute(t *testing.T, db *sql.DB, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		_, err := db.ExecContext(t.Context(), statement)
		require.NoError(t, err, statement)
	}
}

// awaitRow returns once the query has a row.
func awaitRow(t *testing.T, db *sql.DB, query string) {
	t.Helper()
	require.Eventually(t, func() bool { return len(firstRow(t, db, query)) > 0 }, time.Minute, 10*time.Millisecond, query)
}

func count(t *testing.T, db *sql.DB, from string) (n int) {
	t.Helper()
	require.NoError(t, db.QueryRowContext(t.Context(), "SELECT count(*) FROM "+from).Scan(&n))
	return n
}

func firstRow(t *testing.T, db *sql.DB, query string) []string {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	require.NoError(t, err)
	defer rows.Close()
	if !rows.Next() {
		require.NoError(t, rows.Err())
		return nil
	}
	values, err := rows.Columns()
	require.NoError(t, err)
	targets := make([]any, len(values))
	for i := range values {
		targets[i] = &values[i]
	}
	require.NoError(t, rows.Scan(targets...))
	return values
}

func postgresPair(t *testing.T, driver string) pair {
	t.Helper()
	url := func(user, address string) string {
		return "postgres://" + user + "@" + address + "/postgres?sslmode=disable"
	}
	spec := postgres.Spec(postgres.NoSync)
	p := pair{first: proc.Use(t, spec).Addr()}
	primary := sqltest.Open(t, "pgx", url("postgres", p.first), pgstore.Schema(),
		"CREATE ROLE app LOGIN", "GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast, holdfast_saved TO app")

	p.replication = link.Start(t, p.first)
	spec.Ready = "ready to accept read-only connections"
	spec.Setup = func(s *proc.Server) error {
		return s.Run(postgres.Program("pg_basebackup"), "--pgdata", "data", "--dbname", url("postgres", p.replication.Addr()),
			"--write-recovery-conf", "--checkpoint", "fast", "--no-sync")
	}
	p.second = proc.Use(t, spec).Addr()
	execute(t, primary, "ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
	awaitRow(t, primary, "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'sync'")
	execute(t, primary, "CHECKPOINT") // It is the checkpointer that makes the setting effective.

	p.sessions = func() int { return count(t, primary, "pg_stat_activity WHERE usename = 'app'") }
	p.promote = func() { sqltest.Open(t, "pgx", url("postgres", p.second), "SELECT pg_promote()") }
	p.open = func(address string) store {
		s, err := pgstore.Open(driver, url("app", address))
		require.NoError(t, err)
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	return p
}

// mysqlPair has a semi-synchronous primary that waits for its replica for an hour.
func mysqlPair(t *testing.T, flavor mysqlserver.Flavor) pair {
	t.Helper()
	first := mysqlserver.Use(t, flavor, "--log-bin=binlog", "--sync-binlog=0", mysqlserver.NoSync)
	second := mysqlserver.Use(t, flavor, "--read-only", mysqlserver.NoSync)
	p := pair{first: first.Addr(), second: second.Addr(), replication: link.Start(t, first.Addr())}
	primary, replica := sqltest.Open(t, "mysql", first.DSN()), sqltest.Open(t, "mysql", second.DSN())

	inDialect := strings.NewReplacer().Replace
	if flavor == mysqlserver.MySQL {
		inDialect = strings.NewReplacer("MASTER STATUS", "BINARY LOG STATUS", "MASTER TO", "REPLICATION SOURCE TO SOURCE_SSL=1,",
			"MASTER_", "SOURCE_", "_master_", "_source_", "_slave_", "_replica_").Replace
		execute(t, primary, "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'")
		execute(t, replica, "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'")
	}
	execute(t, primary, inDialect("SET GLOBAL rpl_semi_sync_master_timeout = 3600000"),
		inDialect("SET GLOBAL rpl_semi_sync_master_wait_point = 'AFTER_SYNC'"), inDialect("SET GLOBAL rpl_semi_sync_master_enabled = 1"))
	host, port, err := net.SplitHostPort(p.replication.Addr())
	require.NoError(t, err)
	start := firstRow(t, primary, inDialect("SHOW MASTER STATUS"))
	execute(t, replica, inDialect("SET GLOBAL rpl_semi_sync_slave_enabled = 1"), inDialect(fmt.Sprintf(
		"CHANGE MASTER TO MASTER_HOST='%s', MASTER_PORT=%s, MASTER_USER='%s', MASTER_PASSWORD='%s', MASTER_LOG_FILE='%s', MASTER_LOG_POS=%s",
		host, port, mysqlserver.User, mysqlserver.Password, start[0], start[1])), "START REPLICA")
	awaitRow(t, primary, inDialect("SHOW GLOBAL STATUS WHERE Variable_name = 'Rpl_semi_sync_master_clients' AND Value = '1'"))
	execute(t, primary, mysqlstore.Schema())

	p.sessions = func() int {
		return count(t, primary, "information_schema.processlist WHERE db IS NOT NULL AND id <> CONNECTION_ID()")
	}
	p.promote = func() {
		awaitRow(t, replica, "SELECT 1 FROM information_schema.processlist WHERE state LIKE '% has read all relay log%'")
		execute(t, replica, "SET GLOBAL read_only = 0")
	}
	p.open = func(address string) store {
		return sqltest.MySQLStore(t, strings.Replace(first.DSN(), p.first, address, 1))
	}
	return p
}
