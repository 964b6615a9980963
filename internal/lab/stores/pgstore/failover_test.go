package pgstore_test

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/retry"
)

// standby starts a server that follows the one at dsn, and returns its address.
func standby(t *testing.T, dsn string) string {
	t.Helper()
	spec := postgres.Spec(postgres.NoSync)
	spec.Ready = "ready to accept read-only connections"
	spec.Setup = func(s *proc.Server) error {
		return s.Run(postgres.Program("pg_basebackup"),
			"--pgdata", "data", "--dbname", dsn, "--write-recovery-conf", "--checkpoint", "fast", "--no-sync")
	}
	return proc.Use(t, spec).Addr()
}

func TestSynchronousReplicationKeepsLeasesOverAFailover(t *testing.T) {
	dsn := start(t)
	primary := open(t, dsn)
	next := standby(t, dsn)
	_, err := primary.Exec("ALTER SYSTEM SET synchronous_standby_names = '*'")
	require.NoError(t, err)
	_, err = primary.Exec("SELECT pg_reload_conf()")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		var state string
		return primary.QueryRow("SELECT sync_state FROM pg_stat_replication").Scan(&state) == nil && state == "sync"
	}, time.Minute, 10*time.Millisecond)

	u, err := url.Parse(dsn)
	require.NoError(t, err)
	s := newStore(t, "pgx", strings.Replace(dsn, u.Host, u.Host+","+next, 1))
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)

	var pid int
	require.NoError(t, primary.QueryRow("SELECT split_part(pg_read_file('postmaster.pid'), E'\n', 1)").Scan(&pid))
	require.NoError(t, syscall.Kill(pid, syscall.SIGQUIT))
	_, err = open(t, strings.Replace(dsn, u.Host, next, 1)).Exec("SELECT pg_promote()")
	require.NoError(t, err)

	require.Eventually(t, func() bool {
		_, err := s.Renew(t.Context(), l)
		return err == nil // its connections are dead at first
	}, time.Minute, 10*time.Millisecond)
	_, err = s.Acquire(t.Context(), request("x"))
	held, _ := errors.AsType[*guard.HeldError](err)
	require.NotNil(t, held, "%v", err)
	assert.Equal(t, l.Token, held.Token)
}

// silentHost returns the address of a frozen server: whoever connects waits.
func silentHost(t *testing.T) string {
	t.Helper()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	return silent.Addr().String()
}

// hostList returns a connection string for loopback addresses, in the form that pgx and lib/pq both take.
func hostList(addresses ...string) string {
	ports := strings.ReplaceAll(strings.Join(addresses, ","), "127.0.0.1:", "")
	return "user=postgres sslmode=disable host=127.0.0.1" + strings.Repeat(",127.0.0.1", len(addresses)-1) + " port=" + ports
}

func TestAListOfHostsLeadsPastASilentOneAndAStandby(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	for _, first := range []string{silentHost(t), standby(t, dsn)} {
		for _, s := range []*pgstore.Store{
			newStore(t, "pgx", strings.Replace(dsn, u.Host, first+","+u.Host, 1)),
			newStore(t, "pgx", hostList(first, u.Host)),
			newStore(t, "postgres", hostList(first, u.Host)),
		} {
			require.NoError(t, s.Release(t.Context(), granted(t, s, request("x"))))
		}
	}
}

func TestALoginThatIsTooSlowForAListOfHostsNamesTheLimit(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"pgx", "postgres"} {
		_, err := newStore(t, driver, hostList(silentHost(t), silentHost(t))).Acquire(t.Context(), request("x"))
		assert.ErrorIs(t, err, guard.ErrUnavailable, driver)
		assert.ErrorContains(t, err, "each has 2 s for a login unless the URL sets connect_timeout", driver)

		_, err = newStore(t, driver, hostList(silentHost(t))+" connect_timeout=1").Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable, driver)
		assert.NotContains(t, err.Error(), "several hosts", driver)
	}
}

// The errors of lib/pq quote what it cannot parse.
func TestAURLThatLibPqCannotParseFailsAtOnceWithoutItsPassword(t *testing.T) {
	t.Parallel()
	for _, dsn := range []string{
		"postgres://app:hush@127.0.0.1:1,127.0.0.1/shop", "postgres://app:hush%zz@127.0.0.1:1/shop", "postgres://app:hush/hush@127.0.0.1:1/shop",
		"postgre://app:hush@127.0.0.1:1/shop", "host=127.0.0.1 port=1 password=a hush",
	} {
		s := newStore(t, "postgres", dsn)
		_, err := s.Acquire(t.Context(), request("x"))
		require.ErrorContains(t, err, "cannot parse the URL", dsn)
		assert.True(t, retry.IsPermanent(err), dsn)
		assert.NotContains(t, fmt.Sprint(err, s.Check(t.Context()), s.Address()), "hush")
	}
}

// In a switchover the old primary may keep its connections, and write nothing any more.
func TestConnectionsThatAreReadOnlyAreReplaced(t *testing.T) {
	dsn := start(t)
	admin := open(t, dsn)
	s := newStore(t, "pgx", dsn)
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	connectAll(t, dsn, s)
	for _, query := range []string{
		"ALTER ROLE postgres SET default_transaction_read_only = off", // for new connections
		"ALTER SYSTEM SET default_transaction_read_only = on",
		"SELECT pg_reload_conf()",
	} {
		_, err := admin.Exec(query)
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool {
		var set string
		return admin.QueryRow("SHOW default_transaction_read_only").Scan(&set) == nil && set == "on"
	}, time.Minute, time.Millisecond)
	_, err = s.Renew(t.Context(), l)
	require.NoError(t, err)
}
