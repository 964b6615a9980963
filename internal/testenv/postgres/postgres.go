// Package postgres gives tests a real PostgreSQL.
package postgres

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/server"
)

// Binary returns the path of one of PostgreSQL's programs. See [server.Binary] for what happens
// without it.
func Binary(t testing.TB, name string) string {
	t.Helper()
	return server.Binary(t, name, "/usr/lib/postgresql/*/bin") // Debian keeps them out of PATH
}

// Start runs a server for the rest of the test, empty and on a port of its own,
// and returns the URL of its database for pgx and lib/pq. A setting is one of
// postgresql.conf, such as "max_connections=200".
func Start(t testing.TB, settings ...string) (dsn string) {
	t.Helper()
	binary := Binary(t, "postgres")
	dir := server.Dir(t)
	data := filepath.Join(dir, "data")
	initdb := server.Command(t, dir, Binary(t, "initdb"),
		"--pgdata", data, "--username", "postgres", "--auth", "trust", "--encoding", "UTF8", "--no-locale", "--no-sync")
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("postgres: initdb: %v\n%s", err, out)
	}
	port := server.Start(t, "database system is ready to accept connections", func(port int) *exec.Cmd {
		args := []string{"-D", data, "-p", strconv.Itoa(port), "-h", "127.0.0.1", "-k", "", "-F"} // no fsync: tests kill servers, not machines
		for _, s := range settings {
			args = append(args, "-c", s)
		}
		return server.Command(t, dir, binary, args...)
	})
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", port)
}
