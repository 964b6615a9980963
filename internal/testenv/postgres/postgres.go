// Package postgres gives tests and the benchmark a real PostgreSQL.
package postgres

import (
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// NoSync is the setting for tests, which kill servers but not machines.
const NoSync = "fsync=off"

// Program returns one of PostgreSQL's programs, which Debian keeps out of PATH.
func Program(name string) proc.Program {
	return proc.Find(name, "run .ci/setup postgres", "/usr/lib/postgresql/*/bin")
}

// Spec describes an empty server that keeps its data in the folder "data". A setting is one of
// postgresql.conf, such as "max_connections=200".
func Spec(settings ...string) proc.Spec {
	initdb := []string{"--pgdata", "data", "--username", "postgres", "--auth", "trust", "--encoding", "UTF8", "--no-locale"}
	if slices.Contains(settings, NoSync) {
		initdb = append(initdb, "--no-sync")
	}
	return proc.Spec{
		Program: Program("postgres"),
		Setup:   func(s *proc.Server) error { return s.Run(Program("initdb"), initdb...) },
		Args: func(_ string, port int) []string {
			args := []string{"-D", "data", "-p", strconv.Itoa(port), "-h", "127.0.0.1", "-k", ""}
			for _, s := range settings {
				args = append(args, "-c", s)
			}
			return args
		},
		Ready:      "database system is ready to accept connections",
		KillSignal: syscall.SIGQUIT, // Each backend has its own process group, and the server passes this on.
		NoRoot:     true,
	}
}

// DSN returns the URL of a server's database for pgx and lib/pq.
func DSN(s *proc.Server) string {
	return "postgres://postgres@" + s.Addr() + "/postgres?sslmode=disable"
}

// Start runs a server with [NoSync] for the rest of the test, and returns its [DSN].
func Start(t testing.TB, settings ...string) (dsn string) {
	t.Helper()
	return DSN(proc.Use(t, Spec(append([]string{NoSync}, settings...)...)))
}
