package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

const rights = "SELECT, INSERT, UPDATE, DELETE ON holdfast"

// user creates an account that has the name of the database, and only the rights of the manual.
func (d database) user(t *testing.T) (account, dsn string) {
	t.Helper()
	account = d.name + "@'127.0.0.1'"
	d.exec(t, "CREATE USER "+account+" IDENTIFIED BY '"+mysqlserver.Password+"'")
	d.exec(t, "GRANT "+rights+" TO "+account)
	return account, strings.Replace(d.dsn, mysqlserver.User, d.name, 1)
}

// The manual links to openWithSecret.
func openWithSecret(dsn string, currentPassword func(context.Context) (string, error)) (*mysqlstore.Store, error) {
	config, err := mysql.ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	err = config.Apply(mysql.BeforeConnect(func(ctx context.Context, c *mysql.Config) (err error) {
		c.Passwd, err = currentPassword(ctx)
		return err
	}))
	if err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return mysqlstore.OpenConnector(connector)
}

func connector(t *testing.T, dsn string) driver.Connector {
	t.Helper()
	c, err := mysql.MySQLDriver{}.OpenConnector(dsn)
	require.NoError(t, err)
	return c
}

// observed counts the failures with a text among the requests that begin a term or a run of a job.
type observed struct {
	*mysqlstore.Store
	text   string
	failed atomic.Int32
}

func (o *observed) note(err error) error {
	if err != nil && strings.Contains(strings.ToLower(err.Error()), o.text) {
		o.failed.Add(1)
	}
	return err
}

func (o *observed) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := o.Store.Acquire(ctx, r)
	return l, o.note(err)
}

func (o *observed) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	saved, err := o.Store.Load(ctx, l)
	return saved, o.note(err)
}

func TestLeadAndJobsOutlastMaintenance(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T, database){}
	for _, tc := range []struct{ name, begin, end, text, password string }{
		{name: "rotation", begin: "ALTER USER $user IDENTIFIED BY 'second'", password: "second", text: "access denied"},
		{name: "expiry", begin: "ALTER USER $user PASSWORD EXPIRE", end: "ALTER USER $user IDENTIFIED BY 'second'", password: "second", text: "password"},
		{name: "locked account", begin: "ALTER USER $user ACCOUNT LOCK", end: "ALTER USER $user ACCOUNT UNLOCK", text: "locked"},
		{name: "all rights", begin: "REVOKE " + rights + " FROM $user", end: "GRANT " + rights + " TO $user", text: "denied"},
		{name: "one right", begin: "REVOKE UPDATE ON holdfast FROM $user", end: "GRANT UPDATE ON holdfast TO $user", text: "denied"},
		{
			name: "database-wide right", begin: "GRANT SELECT, INSERT, DELETE ON * TO $user; REVOKE " + rights + " FROM $user",
			end: "GRANT UPDATE ON * TO $user", text: "denied",
		},
		{name: "restore", begin: "DROP TABLE holdfast", end: mysqlstore.Schema(), text: "doesn't exist"},
	} {
		tests[tc.name] = func(t *testing.T, d database) {
			account, dsn := d.user(t)
			link, _ := d.proxy(t)
			dsn = strings.Replace(dsn, d.server.Addr(), link.Addr(), 1)
			var password atomic.Value
			password.Store(mysqlserver.Password)
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer func() { cancel(); running.Wait() }()
			var stores [2]observed
			var runs [2]atomic.Int32
			for i, run := range []func(guard.Name) error{
				func(n guard.Name) error {
					return guard.Lead(ctx, n, func(term context.Context) error { runs[0].Add(1); <-term.Done(); return context.Cause(term) })
				},
				func(n guard.Name) error {
					return job.Run(ctx, n, job.Every(time.Second), func(context.Context, time.Time) error { runs[1].Add(1); return nil })
				},
			} {
				s, err := openWithSecret(dsn, func(context.Context) (string, error) { return password.Load().(string), nil })
				require.NoError(t, err)
				t.Cleanup(func() { _ = s.Close() })
				stores[i].Store, stores[i].text = s, tc.text
				g, err := guard.New(&stores[i], guard.TTL(time.Second))
				require.NoError(t, err)
				t.Cleanup(func() { _ = g.Close(context.Background()) })
				running.Go(func() {
					err := run(g.Name(fmt.Sprint("x", i)))
					assert.Error(t, ctx.Err(), "it has returned: %v", err)
				})
			}
			await := func(what string, done func(i int) bool) {
				require.Eventually(t, func() bool { return t.Failed() || done(0) && done(1) }, time.Minute, 10*time.Millisecond, what)
			}
			await("the first runs", func(i int) bool { return runs[i].Load() > 0 })

			for statement := range strings.SplitSeq(tc.begin, ";") {
				d.exec(t, strings.ReplaceAll(statement, "$user", account))
			}
			link.Reset()
			await("the refusals", func(i int) bool { return stores[i].failed.Load() > 0 })
			before := [2]int32{runs[0].Load(), runs[1].Load()}
			if tc.password != "" {
				password.Store(tc.password)
			}
			if tc.end != "" {
				d.exec(t, strings.ReplaceAll(tc.end, "$user", account))
			}
			await("the next runs", func(i int) bool { return runs[i].Load() > before[i] })
		}
	}
	atOnce(t, tests)
}
