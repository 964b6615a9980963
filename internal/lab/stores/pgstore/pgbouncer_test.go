package pgstore_test

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// bouncer returns the address of a PgBouncer in transaction mode before the server at dsn.
func bouncer(t *testing.T, dsn string) string {
	t.Helper()
	return bouncerFor(t, dsn, "")
}

// bouncerFor is like bouncer. Unless users is empty it is the auth_file, by which clients log in as themselves.
func bouncerFor(t *testing.T, dsn, users string) string {
	t.Helper()
	login, auth := "user=postgres", "any"
	if users != "" {
		login, auth = "", "scram-sha-256\nauth_file = users\nserver_login_retry = 0.2"
	}
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	configure := func(s *proc.Server) error {
		if err := os.WriteFile(filepath.Join(s.Dir, "users"), []byte(users), 0o644); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(s.Dir, "pgbouncer.ini"), fmt.Appendf(nil, `[databases]
postgres = host=%[1]s port=%[2]s %[4]s
small = host=%[1]s port=%[2]s user=postgres dbname=postgres pool_size=1
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %[3]d
unix_socket_dir =
auth_type = %[5]s
pool_mode = transaction
ignore_startup_parameters = extra_float_digits
`, u.Hostname(), u.Port(), s.Port, login, auth), 0o644)
	}
	s := proc.Use(t, proc.Spec{
		Program: proc.Find("pgbouncer", "run .ci/setup pgbouncer", "/usr/sbin"), Setup: configure, Ready: "process up", NoRoot: true,
		Args: func(string, int) []string { return []string{"pgbouncer.ini"} },
	})
	return strings.Replace(dsn, u.Host, s.Addr(), 1)
}

// Each transaction may get another connection of PgBouncer's, without the statements that were prepared.
func TestWithoutItsSettingBehindPgBouncerAnErrorNamesIt(t *testing.T) {
	dsn := bouncer(t, start(t))
	for _, tc := range []struct{ driver, setting string }{
		{"pgx", "default_query_exec_mode=exec"},
		{"postgres", "binary_parameters=yes"},
	} {
		t.Run(tc.driver, func(t *testing.T) {
			stores := []*pgstore.Store{newStore(t, tc.driver, dsn), newStore(t, tc.driver, dsn)}
			var failed atomic.Int32
			crowd(func(worker, _ int) {
				s := stores[worker%2]
				l, err := s.Acquire(t.Context(), request(tc.driver+rand.Text()))
				if err == nil {
					_, err = s.Renew(t.Context(), l)
				}
				if err != nil {
					failed.Add(1)
					assert.ErrorContains(t, err, tc.setting)
				}
			})
			if tc.driver == "postgres" { // PgBouncer 1.21 and newer prepare what pgx asks for
				assert.Positive(t, failed.Load())
			}
		})
	}
}
