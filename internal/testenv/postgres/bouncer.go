package postgres

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Bouncer runs a PgBouncer in transaction mode before the server of dsn, and returns its own DSN. Unless
// users is empty it is the auth_file, by which clients log in as themselves.
func Bouncer(t testing.TB, dsn, users string) string {
	t.Helper()
	login, auth := "user=postgres", "any\nserver_login_retry = 1"
	if users != "" {
		login, auth = "", "scram-sha-256\nauth_file = users\nserver_login_retry = 0.2"
	}
	u, err := url.Parse(dsn)
	proc.Check(t, err)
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
max_client_conn = 2000
ignore_startup_parameters = extra_float_digits
`, u.Hostname(), u.Port(), s.Port, login, auth), 0o644)
	}
	s := proc.Use(t, proc.Spec{
		Program: proc.Find("pgbouncer", "run .ci/setup pgbouncer", "/usr/sbin"), Setup: configure, Ready: "process up", NoRoot: true,
		Args: func(string, int) []string { return []string{"pgbouncer.ini"} },
	})
	return strings.Replace(dsn, u.Host, s.Addr(), 1)
}
