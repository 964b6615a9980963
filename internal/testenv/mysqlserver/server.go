// Package mysqlserver runs a real MariaDB or MySQL for tests and tools. The server listens on
// loopback only, and ends with the process that started it.
package mysqlserver

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Each server has this administrator and this empty database.
const (
	User     = "admin"
	Password = "test-password"
	Database = "test"
)

// NoSync is an option for tests that never crash the server.
const NoSync = "--innodb-flush-log-at-trx-commit=0"

const (
	account = `'` + User + `'@'127.0.0.1'`
	setup   = `SET sql_log_bin = 0;
CREATE DATABASE ` + Database + `;
CREATE USER ` + account + ` IDENTIFIED BY '` + Password + `';
GRANT ALL ON *.* TO ` + account + ` WITH GRANT OPTION;
`
	setupFile = "setup.sql"
)

// Server is one server with its data.
type Server struct{ *proc.Server }

// Start returns a running server with the default settings, except for options such as
// "--log-bin". The caller closes it.
func Start(f Flavor, options ...string) (*Server, error) {
	first := true
	s, err := proc.Start(proc.Spec{
		Program: f.Program(),
		Setup:   f.install,
		Args: func(dir string, port int) []string {
			args := slices.Concat(f.options(dir), []string{
				"--bind-address=127.0.0.1", fmt.Sprint("--port=", port), "--socket=" + filepath.Join(dir, "socket"),
				fmt.Sprint("--server-id=", port), "--max-connections=1000",
			}, options)
			if first {
				args = append(args, "--init-file="+filepath.Join(dir, setupFile))
			}
			return args
		},
		Ready: "ready for connections",
	})
	if err != nil {
		return nil, err
	}
	first = false
	return &Server{s}, nil
}

// Use starts a server for the rest of the test. See [proc.Check] for what happens if it is missing.
func Use(t testing.TB, f Flavor, options ...string) *Server {
	t.Helper()
	s, err := Start(f, options...)
	proc.Check(t, err)
	t.Cleanup(s.Close)
	return s
}

// DSN returns the administrator's data source name for go-sql-driver/mysql, without parameters.
func (s *Server) DSN() string { return User + ":" + Password + "@tcp(" + s.Addr() + ")/" + Database }
