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
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	configure := func(s *proc.Server) error {
		return os.WriteFile(filepath.Join(s.Dir, "pgbouncer.ini"), fmt.Appendf(nil, `[databases]
postgres = host=%[1]s port=%[2]s user=postgres
small = host=%[1]s port=%[2]s user=postgres dbname=postgres pool_size=1
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
pool_mode = transaction
ignore_startup_parameters = extra_float_digits
`, u.Hostname(), u.Port(), s.Port), 0o644)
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
