package mysqlstore_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

func TestAWrongPasswordOrSettingIsPermanentAndPrintsNoPassword(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		for dsn, want := range map[string]string{
			strings.Replace(d.dsn, "@", "@tcp(x)/@", 1): "Access denied",
			strings.TrimSuffix(d.dsn, d.name):           "No database",
			d.dsn + "x":                                 "Unknown database",
			d.dsn + "?sslmode=disable":                  "sslmode",
			d.dsn + "?sql_mode=wrong":                   "sql_mode",
			d.dsn + "?autocommit=0":                     "autocommit=1",
			d.dsn + "?tls=true":                         "(?i)tls",
		} {
			s := open(t, dsn)
			err := refusal(t, s)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			assert.Regexp(t, want, err.Error())
			assert.True(t, permanent(err), err)
			assert.Equal(t, d.server.Addr(), s.Address())
			assert.NotContains(t, fmt.Sprintf("%+v %+v", err, s.Diagnose(t.Context())), mysqlserver.Password)
		}
	})
}

func TestAMalformedDSNPrintsNoPassword(t *testing.T) {
	for _, dsn := range []string{"app:secret/shop", "app:secret/1@tcp(127.0.0.1)", "mysql://app:secret@127.0.0.1/shop"} {
		_, err := mysqlstore.Open("mysql", dsn)
		require.ErrorIs(t, err, guard.ErrInvalid)
		assert.NotContains(t, err.Error(), "secret")
	}
	_, err := mysqlstore.Open("missing", "")
	require.ErrorContains(t, err, "unknown driver")
}

func TestABadCertificateIsAnOutageOnceTheServerWasReached(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		if d.flavor == mysqlserver.MariaDB {
			t.Skip("MariaDB 10 generates no certificate")
		}
		var rotating atomic.Bool
		verify := func(tls.ConnectionState) error {
			if rotating.Load() {
				return x509.UnknownAuthorityError{}
			}
			return nil
		}
		require.NoError(t, mysql.RegisterTLSConfig(d.name, &tls.Config{InsecureSkipVerify: true, VerifyConnection: verify}))
		link, dsn := d.proxy(t)
		d.create(t, "x")
		s := open(t, dsn+"?tls="+d.name)
		acquire(t, s, "x")
		rotating.Store(true)
		link.Reset()
		requireOutage(t, refusal(t, s), "") // This may still be the broken connection.
		requireOutage(t, refusal(t, s), "x509")
	})
}

// manualCommit is a driver whose sessions lose autocommit just before a write.
type manualCommit struct {
	driver.Conn
	driver.QueryerContext
}

func (manualCommit) Open(dsn string) (driver.Conn, error) {
	c, err := mysql.MySQLDriver{}.Open(dsn)
	if err != nil {
		return nil, err
	}
	return manualCommit{c, c.(driver.QueryerContext)}, nil
}

func (c manualCommit) ExecContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	return c.Conn.(driver.ExecerContext).ExecContext(ctx, "SET autocommit = 0; "+statement, args)
}

// After SET GLOBAL autocommit = 0, a read may use an old connection and its write a new one.
func TestAWriteThatWouldNotCommitGrantsNothing(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		sql.Register(d.name, manualCommit{})
		s, err := mysqlstore.Open(d.name, d.dsn+"?multiStatements=true")
		require.NoError(t, err)
		defer s.Close()
		d.create(t, "x")
		require.ErrorContains(t, refusal(t, s), "autocommit=1")
	})
}

func TestTheDSNOverridesAServerWithoutAutocommit(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.setGlobal(t, "autocommit", 0, 1)
		require.ErrorContains(t, refusal(t, open(t, d.dsn)), "autocommit=1")
		acquire(t, open(t, d.dsn+"?autocommit=1"), "x")
		require.ErrorIs(t, refusal(t, open(t, d.dsn+"?autocommit=1")), guard.ErrHeld)
	})
}

// advice returns the warnings of Diagnose by topic.
func advice(t *testing.T, s guard.Checker) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, f := range s.Diagnose(t.Context()) {
		require.NoError(t, f.Err)
		if f.Advice != "" {
			found[f.Topic] += f.Advice
		}
	}
	return found
}

func TestAMissingTableOrRightNamesTheRemedy(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		user := d.name + "@'127.0.0.1'"
		d.exec(t, "CREATE USER "+user+" IDENTIFIED BY '"+mysqlserver.Password+"'")
		grant := func(right string) *mysqlstore.Store {
			d.exec(t, "GRANT "+right+" ON holdfast TO "+user)
			return open(t, strings.Replace(d.dsn, mysqlserver.User, d.name, 1))
		}
		for _, right := range []string{"SELECT", "INSERT"} {
			err := refusal(t, grant(right))
			require.ErrorIs(t, err, guard.ErrUnsupported)
			require.ErrorContains(t, err, "GRANT SELECT, INSERT, UPDATE, DELETE")
		}
		assert.Contains(t, advice(t, grant("UPDATE"))["rights"], "DELETE command denied")
		s := grant("DELETE")
		assert.Empty(t, advice(t, s)["rights"])

		d.exec(t, "DROP TABLE holdfast")
		fresh := open(t, d.dsn)
		require.ErrorIs(t, fresh.Check(t.Context()), guard.ErrUnsupported)
		require.ErrorContains(t, refusal(t, fresh), "mysqlstore.Migrate")
		requireOutage(t, s.Check(t.Context()), "mysqlstore.Migrate")
		requireOutage(t, refusal(t, s), "mysqlstore.Migrate")
		d.exec(t, mysqlstore.Schema())
		acquire(t, s, "x")
	})
}

// The format of the store's own session counts, so a DSN can correct that of the server.
func TestDiagnoseWarnsOfABinaryLogOfStatements(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		assert.Contains(t, advice(t, open(t, d.dsn+"?binlog_format=STATEMENT"))["replicas"], "ROW or MIXED")
		for _, format := range []string{"ROW", "MIXED"} {
			assert.Empty(t, advice(t, open(t, d.dsn+"?binlog_format="+format))["replicas"], format)
		}
	})
}

func TestDiagnoseIgnoresTheFormatOfABinaryLogThatIsOff(t *testing.T) {
	t.Parallel()
	server := mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync, "--binlog-format=STATEMENT")
	d := database{name: "unlogged"}.createOn(t, server)
	assert.Empty(t, advice(t, open(t, d.dsn))["replicas"])
}

func TestDiagnoseFindsWeakDurabilityAndAnAlteredTable(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		s := open(t, d.dsn)
		for _, tc := range []struct{ flush, sync, warnings int }{{1, 1, 0}, {1, 0, 1}, {0, 1, 1}, {2, 1, 1}} {
			d.setGlobal(t, "innodb_flush_log_at_trx_commit", tc.flush, 2)
			d.setGlobal(t, "sync_binlog", tc.sync, 0)
			assert.Len(t, advice(t, s), tc.warnings, tc)
		}
		for _, tc := range [][2]string{{"ENGINE=MyISAM", "MyISAM"}, {"ENGINE=InnoDB, MODIFY name VARCHAR(512) NOT NULL", "varchar"}} {
			d.exec(t, "ALTER TABLE holdfast "+tc[0])
			err := s.Check(t.Context())
			require.ErrorIs(t, err, guard.ErrUnsupported)
			require.ErrorContains(t, err, tc[1])
		}
	})
}
