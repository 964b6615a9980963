package pgstore_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/retry"
)

// connectFunc is a connector that has no driver.
type connectFunc func(context.Context) (driver.Conn, error)

func (f connectFunc) Connect(ctx context.Context) (driver.Conn, error) { return f(ctx) }
func (connectFunc) Driver() driver.Driver                              { return nil }

func connectorStore(t *testing.T, c driver.Connector, opts ...pgstore.Option) *pgstore.Store {
	t.Helper()
	s, err := pgstore.OpenConnector(c, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// account is a role with a schema of the same name. The server asks for its password, which is "first".
type account struct {
	t      *testing.T
	admin  *sql.DB
	name   string
	secret atomic.Value // what its secret manager returns: a password or an error
}

func newAccount(t *testing.T, admin *sql.DB, name string) *account {
	a := &account{t: t, admin: admin, name: name}
	a.tell("first", nil)
	a.run("CREATE ROLE $role LOGIN PASSWORD 'first'; GRANT admitted TO $role")
	a.migrate()
	return a
}

func (a *account) run(statements string) {
	execute(a.t, a.admin, strings.ReplaceAll(statements, "$role", a.name))
}

const grants = "GRANT USAGE ON SCHEMA $role TO $role; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA $role TO $role"

func (a *account) migrate() {
	execute(a.t, a.admin, newStore(a.t, "pgx", "", pgstore.InSchema(a.name)).Schema())
	a.run(grants)
}

// change runs statements and ends the role's connections, so that it has to log in again.
func (a *account) change(statements string) {
	a.run(statements)
	a.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '$role'")
}

func (a *account) tell(password string, err error) {
	a.secret.Store(func() (string, error) { return password, err })
}

func (a *account) password() (string, error) { return a.secret.Load().(func() (string, error))() }

// url returns dsn with the role and a password.
func (a *account) url(dsn, password string) string {
	return strings.Replace(dsn, "postgres@", url.UserPassword(a.name, password).String()+"@", 1)
}

// connector asks the secret manager for each connection, in the way of the given driver.
func (a *account) connector(name, dsn string) driver.Connector {
	if name == "pgx" {
		config, err := pgx.ParseConfig(a.url(dsn, "") + "&default_query_exec_mode=exec")
		require.NoError(a.t, err)
		return stdlib.GetConnector(*config, stdlib.OptionBeforeConnect(func(_ context.Context, c *pgx.ConnConfig) (err error) {
			c.Password, err = a.password()
			return err
		}))
	}
	return connectFunc(func(ctx context.Context) (driver.Conn, error) {
		password, err := a.password()
		if err != nil {
			return nil, err
		}
		c, err := pq.NewConnector(a.url(dsn, password) + "&binary_parameters=yes")
		if err != nil {
			return nil, err
		}
		return c.Connect(ctx)
	})
}

// withPasswords starts a server that admits the members of the role admitted by their passwords, and
// no other role but postgres.
func withPasswords(t *testing.T) (dsn string, admin *sql.DB) {
	dsn = postgres.Start(t, "max_connections=200")
	admin = open(t, dsn)
	execute(t, admin, `CREATE ROLE admitted; DO $$ BEGIN EXECUTE format('COPY (VALUES (%L), (%L)) TO %L',
		'host all postgres all trust', 'host all +admitted all scram-sha-256', current_setting('hba_file')); END $$;
		SELECT pg_reload_conf()`)
	awaitRow(t, admin, "SELECT 1 WHERE pg_conf_load_time() > pg_postmaster_start_time()")
	return dsn, admin
}

func TestLeadAndJobsOutlastAPassingRefusal(t *testing.T) {
	t.Parallel()
	dsn, admin := withPasswords(t)
	pooled := postgres.Bouncer(t, dsn, `"pooled_password" "first"`+"\n"+`"pooled_nologin" "first"`+"\n"+`"pooled_client" "first"`+"\n")
	var all sync.WaitGroup
	defer all.Wait()
	// The cases mostly wait, so they run at once whatever the number of processors.
	run := func(name string, test func(*testing.T, *account)) {
		all.Go(func() { t.Run(name, func(t *testing.T) { test(t, newAccount(t, admin, name)) }) })
	}
	for _, tc := range []struct{ name, driver, dsn, begin, end, says string }{
		{"expired", "pgx", dsn, "ALTER ROLE $role VALID UNTIL '2000-01-01'", "ALTER ROLE $role VALID UNTIL 'infinity'", "authentication failed"},
		{"nologin", "postgres", dsn, "ALTER ROLE $role NOLOGIN", "ALTER ROLE $role LOGIN", "not permitted to log in"},
		{"hba", "pgx", dsn, "REVOKE admitted FROM $role", "GRANT admitted TO $role", "pg_hba.conf"},
		{"rights", "postgres", dsn, "REVOKE ALL ON ALL TABLES IN SCHEMA $role FROM $role", grants, "permission denied"},
		{"pooled_password", "pgx", pooled + "&default_query_exec_mode=exec", "ALTER ROLE $role PASSWORD 'second'", "ALTER ROLE $role PASSWORD 'first'", "login has been failing|authentication failed"},
		{"pooled_nologin", "postgres", pooled + "&binary_parameters=yes", "ALTER ROLE $role NOLOGIN", "ALTER ROLE $role LOGIN", "bad connection|login has been failing|not permitted"},
	} {
		run(tc.name, func(t *testing.T, a *account) {
			s := newStore(t, tc.driver, a.url(tc.dsn, "first"), pgstore.InSchema(a.name), pgstore.Listen(postgres.Listen(a.url(dsn, "first"))))
			clienttest.Refusal{Begin: func() { a.change(tc.begin) }, End: func() { a.run(tc.end) }, Error: tc.says}.IsOutlasted(t, s)
		})
	}
	run("restore", func(t *testing.T, a *account) {
		s := newStore(t, "pgx", a.url(dsn, "first"), pgstore.InSchema(a.name))
		clienttest.Refusal{
			Begin: sync.OnceFunc(func() { a.run("ALTER SCHEMA $role RENAME TO dropped") }), End: a.migrate, Error: "does not exist",
		}.IsOutlasted(t, s)
	})
	for _, driver := range drivers {
		run("rotated_"+driver, func(t *testing.T, a *account) {
			clienttest.Refusal{
				Begin: func() { a.change("ALTER ROLE $role PASSWORD 'second'") }, End: func() { a.tell("second", nil) }, Error: "authentication failed",
			}.IsOutlasted(t, connectorStore(t, a.connector(driver, dsn), pgstore.InSchema(a.name)))
		})
	}
	run("pooled_client", func(t *testing.T, a *account) {
		link, through := proxied(t, pooled)
		clienttest.Refusal{
			Begin: func() { a.tell("early", nil); link.Reset() }, End: func() { a.tell("first", nil) }, Error: "authentication failed",
		}.IsOutlasted(t, connectorStore(t, a.connector("pgx", through), pgstore.InSchema(a.name)))
	})
}

func TestOpenConnector(t *testing.T) {
	t.Parallel()
	_, err := pgstore.OpenConnector(nil)
	require.ErrorIs(t, err, guard.ErrInvalid)
	_, err = pgstore.OpenConnector(connectFunc(nil), pgstore.InSchema("Upper"))
	require.ErrorIs(t, err, guard.ErrInvalid)

	dsn, admin := withPasswords(t)
	for _, driver := range drivers {
		a := newAccount(t, admin, "app_"+driver)
		waiter := request("x")
		waiter.Queue = true
		var heard atomic.Bool
		s := connectorStore(t, a.connector(driver, dsn), pgstore.InSchema(a.name), pgstore.Listen(func(ctx context.Context, tell func(string)) error {
			password, _ := a.password()
			return postgres.Listen(a.url(dsn, password))(ctx, func(owner string) {
				tell(owner)
				heard.CompareAndSwap(false, owner == waiter.Owner)
			})
		}))

		for _, text := range []string{"vault: authentication failed", "x509: certificate signed by unknown authority"} {
			down := errors.New(text)
			a.tell("", down)
			_, err := s.Acquire(t.Context(), request("x"))
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorIs(t, err, down)
			assert.False(t, retry.IsPermanent(err), "%s: %v", driver, err)
			require.ErrorIs(t, s.Diagnose(t.Context()).Err(), down)
		}
		a.tell("wrong", nil)
		_, err := s.Acquire(t.Context(), request("x"))
		assert.True(t, retry.IsPermanent(err), "the store has never worked: %v", err)
		a.tell("first", nil)
		_, err = connectorStore(t, a.connector(driver, strings.Replace(dsn, "disable", "require", 1))).Acquire(t.Context(), request("x"))
		assert.True(t, retry.IsPermanent(err), "the server has no TLS: %v", err)

		require.NoError(t, s.Diagnose(t.Context()).Err())
		assert.Empty(t, s.Address())
		kind, urls, flags := s.CommandTarget()
		assert.Equal(t, "PostgreSQL [] [--schema="+a.name+"]", fmt.Sprint(kind, " ", urls, flags))

		holder := granted(t, s, request("x"))
		denied(t, s, waiter)
		listens := "SELECT 1 FROM pg_stat_activity WHERE query = 'LISTEN holdfast' AND state = 'idle' AND usename = '" + a.name + "'"
		awaitRow(t, admin, listens)
		a.tell("second", nil)
		a.run("ALTER ROLE $role PASSWORD 'second'")
		a.run("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE query = 'LISTEN holdfast' AND usename = '$role'")
		awaitRow(t, admin, listens)
		denied(t, s, waiter)
		require.NoError(t, s.Release(t.Context(), holder))
		require.Eventually(t, heard.Load, time.Minute, time.Millisecond, "no notification came after the rotation")
		require.NoError(t, s.Close())
	}
}
