//go:build unix

package billing_test

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Each server is set up as the manual demands for a failover that loses no lock.
var servers = map[string]func(*host) world{"Sentinel": startSentinel, "PostgreSQL": startPostgres, "MariaDB": startMariaDB}

// open is a replica's side of it.
func (a access) open() (guard.Store, error) {
	switch a.Store {
	case "Sentinel":
		logging.Disable()
		o := &redis.FailoverOptions{
			MasterName: redistest.Watched, SentinelAddrs: a.Addresses, CredentialsProvider: func() (string, string) { return "app", a.password() },
		}
		return redisstore.New(redis.NewFailoverClient(o), redisstore.Replicas(1))
	case "PostgreSQL":
		c, err := pgx.ParseConfig("postgres://app@" + a.Addresses[0] + "/postgres?sslmode=disable")
		if err != nil {
			return nil, err
		}
		return pgstore.OpenConnector(stdlib.GetConnector(*c, stdlib.OptionBeforeConnect(func(_ context.Context, c *pgx.ConnConfig) error {
			c.Password = a.password()
			return nil
		})))
	}
	c := mysql.NewConfig()
	c.User, c.Net, c.Addr, c.DBName, c.Logger = "app", "tcp", a.Addresses[0], mysqlserver.Database, &mysql.NopLogger{}
	if err := c.Apply(mysql.BeforeConnect(func(_ context.Context, c *mysql.Config) error { c.Passwd = a.password(); return nil })); err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, err
	}
	return mysqlstore.OpenConnector(connector)
}

func (h *host) eventually(what string, is func() bool) {
	require.Eventually(h.t, is, time.Minute, 20*time.Millisecond, what)
}

// sentinel is a primary and a replica under three Sentinels.
type sentinel struct {
	*host
	watch *redistest.Watch
}

func startSentinel(h *host) world {
	w := sentinel{h, redistest.Sentinel(h.t, 1, 1000, "--repl-diskless-sync-delay", "0")}
	h.Addresses = w.watch.Options().SentinelAddrs
	w.rotatePassword(0)
	return w
}

func (w sentinel) do(s *redistest.Server, command ...any) {
	require.NoError(w.t, s.Client(w.t).Do(w.t.Context(), command...).Err())
}

func (w sentinel) allow(s *redistest.Server, password string) {
	w.do(s, "ACL", "SETUSER", "app", "on", "resetpass", ">"+password, "allkeys", "allchannels", "allcommands")
	w.do(s, "CLIENT", "KILL", "USER", "app")
}

func (w sentinel) rotatePassword(d time.Duration) {
	w.changePassword(d, func(password string) {
		for _, s := range w.watch.Servers {
			w.allow(s, password)
		}
	})
}

func (w sentinel) outage(d time.Duration, _ *rand.Rand) {
	for _, s := range w.watch.Servers {
		s.Freeze()
		defer s.Thaw()
	}
	time.Sleep(d)
}

// backup stops all writes, as a tool does that takes a snapshot of the machine.
func (w sentinel) backup(d time.Duration) {
	w.do(w.watch.Current(0), "CLIENT", "PAUSE", d.Milliseconds(), "WRITE")
	time.Sleep(d)
}

// failover brings the old primary back as a replica once the Sentinels have replaced it.
func (w sentinel) failover() {
	var old *redistest.Server
	w.eventually("the Sentinels have a primary with a replica", func() bool {
		old = w.watch.Current(0)
		return old == w.watch.Current(1) && old == w.watch.Current(2) && w.replicaIsReady(old)
	})
	old.Kill()
	w.eventually("the Sentinels promote the replica", func() bool { return w.watch.Current(0) != old })
	old.Restart()
	w.do(old, "REPLICAOF", "127.0.0.1", w.watch.Current(0).Port())
	w.allow(old, w.password())
}

func (w sentinel) replicaIsReady(primary *redistest.Server) bool {
	c := redis.NewSentinelClient(w.watch.Sentinels[0].Options())
	defer c.Close()
	known, _ := c.Replicas(w.t.Context(), redistest.Watched).Result()
	return len(known) == 1 && known[0]["flags"] == "slave" && known[0]["master-link-status"] == "ok" && known[0]["master-port"] == strconv.Itoa(primary.Port())
}

// database is an SQL server behind an address that follows a failover.
type database struct {
	*host
	address *link.Link
	server  *proc.Server
	admin   *sql.DB
}

func (w *database) use(server *proc.Server, driver, dsn string) {
	admin, err := sql.Open(driver, dsn)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { admin.Close() })
	w.server, w.admin = server, admin
}

func (w *database) publish() {
	w.address = link.Start(w.t, w.server.Addr())
	w.Addresses = []string{w.address.Addr()}
}

func (w *database) exec(statements ...string) {
	for _, statement := range statements {
		_, err := w.admin.Exec(statement)
		require.NoError(w.t, err, statement)
	}
}

func (w *database) value(query string, args ...any) (v string) {
	w.admin.QueryRow(query, args...).Scan(&v)
	return v
}

func (w *database) outage(d time.Duration, random *rand.Rand) {
	[]func(){w.address.Stall, w.address.StallReplies, func() { w.address.Refuse(); w.address.Reset() }}[random.IntN(3)]()
	time.Sleep(d)
	w.address.Pass()
}

func (w *database) lockTable(d time.Duration, lock, unlock string) {
	session, err := w.admin.Conn(w.t.Context())
	require.NoError(w.t, err)
	defer session.Close()
	_, err = session.ExecContext(w.t.Context(), lock)
	require.NoError(w.t, err)
	time.Sleep(d)
	_, err = session.ExecContext(w.t.Context(), unlock)
	require.NoError(w.t, err)
}

type postgresWorld struct{ *database }

func startPostgres(h *host) world {
	w := postgresWorld{&database{host: h}}
	server := proc.Use(h.t, postgres.Spec(postgres.NoSync))
	w.use(server, "pgx", postgres.DSN(server))
	require.NoError(h.t, os.WriteFile(filepath.Join(server.Dir, "data/pg_hba.conf"),
		[]byte("host all app 127.0.0.1/32 scram-sha-256\nhost all,replication postgres 127.0.0.1/32 trust\n"), 0o600))
	w.exec(pgstore.Schema(), "CREATE ROLE app LOGIN IN ROLE pg_read_all_data, pg_write_all_data", "SELECT pg_reload_conf()")
	w.publish()
	w.rotatePassword(0)
	return w
}

func (w postgresWorld) rotatePassword(d time.Duration) {
	w.changePassword(d, func(password string) {
		w.exec("ALTER ROLE app PASSWORD '"+password+"'", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
	})
}

func (w postgresWorld) backup(d time.Duration) {
	w.lockTable(d, "BEGIN; LOCK TABLE holdfast IN EXCLUSIVE MODE", "COMMIT")
}

// failover adds a synchronous standby, and promotes it after a crash of the primary.
func (w postgresWorld) failover() {
	spec := postgres.Spec(postgres.NoSync)
	spec.Ready = "ready to accept read-only connections"
	spec.Setup = func(s *proc.Server) error {
		return s.Run(postgres.Program("pg_basebackup"), "--pgdata", "data", "--dbname", postgres.DSN(w.server), "--write-recovery-conf", "--checkpoint", "fast", "--no-sync")
	}
	standby, old := proc.Use(w.t, spec), w.server
	w.exec("ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
	w.eventually("the standby is synchronous", func() bool { return w.value("SELECT sync_state FROM pg_stat_replication") == "sync" })
	w.exec("CREATE TABLE settled (); DROP TABLE settled") // This waits until the standby has all earlier commits.
	time.Sleep(time.Second)                               // The service runs with it for a while.
	old.Close()
	w.use(standby, "pgx", postgres.DSN(standby))
	w.address.Retarget(standby.Addr()) // For a moment the replicas find a server that is read-only.
	w.exec("SELECT pg_promote()")
}

type mariaDB struct{ *database }

func (w mariaDB) startServer() *mysqlserver.Server {
	return mysqlserver.Use(w.t, mysqlserver.MariaDB, mysqlserver.NoSync, "--log-bin", "--log-slave-updates", "--binlog-format=ROW", "--read-only",
		"--rpl-semi-sync-slave-enabled", "--rpl-semi-sync-master-wait-point=AFTER_SYNC", "--rpl-semi-sync-master-timeout=3600000")
}

func startMariaDB(h *host) world {
	w := mariaDB{&database{host: h}}
	server := w.startServer()
	w.use(server.Server, "mysql", server.DSN())
	w.exec("SET GLOBAL read_only = 0", mysqlstore.Schema(), "CREATE USER app@'127.0.0.1'", "GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast TO app@'127.0.0.1'")
	w.publish()
	w.rotatePassword(0)
	return w
}

func (w mariaDB) rotatePassword(d time.Duration) {
	w.changePassword(d, func(password string) {
		w.exec("ALTER USER app@'127.0.0.1' IDENTIFIED BY '"+password+"'", "KILL USER app")
	})
}

func (w mariaDB) backup(d time.Duration) {
	w.lockTable(d, "LOCK TABLES holdfast READ", "UNLOCK TABLES")
}

// failover adds a semi-synchronous replica, and promotes it after a crash of the primary.
func (w mariaDB) failover() {
	replica, old := w.startServer(), *w.database
	w.use(replica.Server, "mysql", replica.DSN())
	w.exec(fmt.Sprintf("CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=%d, MASTER_USER='%s', MASTER_PASSWORD='%s', MASTER_USE_GTID=slave_pos",
		old.server.Port, mysqlserver.User, mysqlserver.Password), "START REPLICA")
	catchUp := func(position string) { require.Equal(w.t, "0", w.value("SELECT MASTER_GTID_WAIT(?, 120)", position)) }
	catchUp(old.value("SELECT @@gtid_binlog_pos"))
	old.exec("SET GLOBAL rpl_semi_sync_master_enabled = 1")
	catchUp(old.value("SELECT @@gtid_binlog_pos"))
	time.Sleep(time.Second) // The service runs with it for a while.
	require.Equal(w.t, "ON", old.value("SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'rpl_semi_sync_master_status'"))
	old.admin.Close()
	old.server.Close()
	w.address.Retarget(replica.Addr()) // For a moment the replicas find a server that is read-only.
	w.exec("STOP REPLICA IO_THREAD")
	catchUp(w.received())
	w.exec("STOP REPLICA", "RESET REPLICA ALL", "SET GLOBAL read_only = 0")
}

// received returns the position up to which the replica has the log of its primary.
func (w mariaDB) received() string {
	rows, err := w.admin.Query("SHOW REPLICA STATUS")
	require.NoError(w.t, err)
	defer rows.Close()
	names, _ := rows.Columns()
	status := make([]any, len(names))
	for i := range status {
		status[i] = new(sql.NullString)
	}
	require.True(w.t, rows.Next(), rows.Err())
	require.NoError(w.t, rows.Scan(status...))
	return status[slices.Index(names, "Gtid_IO_Pos")].(*sql.NullString).String
}
