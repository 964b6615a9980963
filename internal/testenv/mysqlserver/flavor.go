package mysqlserver

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Flavor selects a server.
type Flavor string

// MariaDB comes from the system's packages, and MySQL from the cache that .ci/setup fills.
const (
	MariaDB Flavor = "MariaDB"
	MySQL   Flavor = "MySQL"
)

// Program returns the server's program.
func (f Flavor) Program() proc.Program {
	if f == MySQL { // The mysqld in PATH may be MariaDB.
		return proc.Cached("mysqld", "mysql")
	}
	return mariaDB("mariadbd")
}

func mariaDB(name string) proc.Program { return proc.Find(name, "run .ci/setup mariadb", "/usr/sbin") }

// Version returns a text such as "MySQL 9.6.0".
func (f Flavor) Version() (string, error) {
	out, err := f.Program().Output("--no-defaults", "--version")
	_, version, _ := strings.Cut(out, " Ver ")
	version, _, _ = strings.Cut(version, " ")
	return string(f) + " " + version, err
}

// options returns what both the installer and the server are started with.
func (f Flavor) options(dir string) []string {
	// A starting MariaDB deletes the temporary tables that it finds, so each has its own tmpdir.
	options := []string{"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--tmpdir=" + dir, "--skip-name-resolve"}
	if os.Geteuid() == 0 { // Another user could not reach a program in root's cache.
		options = append(options, "--user=root")
	}
	if f == MySQL {
		options = append(options, "--loose-mysqlx=OFF") // That protocol would listen on all interfaces.
	}
	return options
}

// install creates the data directory, and the script for the first start.
func (f Flavor) install(s *proc.Server) error {
	if err := os.WriteFile(filepath.Join(s.Dir, setupFile), []byte(setup), 0o600); err != nil {
		return err
	}
	if f == MySQL {
		return s.Run(f.Program(), append(f.options(s.Dir), "--initialize-insecure", NoSync)...)
	}
	return s.Run(mariaDB("mariadb-install-db"), append(f.options(s.Dir), "--skip-test-db", NoSync)...)
}
