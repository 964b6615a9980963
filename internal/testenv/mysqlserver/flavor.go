package mysqlserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"strings"
)

// Flavor selects a server.
type Flavor string

// MariaDB comes from the system's packages, and MySQL from the cache that .ci/setup fills.
const (
	MariaDB Flavor = "MariaDB"
	MySQL   Flavor = "MySQL"
)

// ErrMissing reports that a server is not installed. Tests fail on it in CI, and skip elsewhere.
var ErrMissing = errors.New("mysqlserver: not installed (run .ci/setup mariadb mysql)")

// Binary returns the path of the server's program, or [ErrMissing].
func (f Flavor) Binary() (string, error) {
	candidates := []string{"mariadbd", "/usr/sbin/mariadbd"}
	if f == MySQL { // The mysqld in PATH may be MariaDB.
		cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
		candidates = []string{filepath.Join(cache, "holdfast", "mysqld", "bin", "mysqld")}
	}
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w: %s", ErrMissing, f)
}

// Version returns a text such as "MySQL 9.6.0".
func (f Flavor) Version() (string, error) {
	binary, err := f.Binary()
	if err != nil {
		return "", err
	}
	out, err := exec.Command(binary, "--no-defaults", "--version").Output()
	_, version, _ := strings.Cut(string(out), " Ver ")
	version, _, _ = strings.Cut(version, " ")
	return string(f) + " " + version, err
}

// install creates a data directory below dir, and returns the options that select it.
func (f Flavor) install(binary, dir string) ([]string, error) {
	options := []string{"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--tmpdir=" + dir, "--skip-name-resolve"}
	if os.Geteuid() == 0 {
		options = append(options, "--user=root")
	}
	only := []string{"--initialize-insecure"}
	if f == MariaDB {
		binary, only = "mariadb-install-db", []string{"--skip-test-db"}
	} else {
		options = append(options, "--loose-mysqlx=OFF") // That protocol would listen on all interfaces.
	}
	cmd := exec.Command(binary, slices.Concat(options, only, []string{"--innodb-flush-log-at-trx-commit=0"})...)
	if out, err := runReaped(cmd); err != nil {
		return nil, fmt.Errorf("mysqlserver: installing %s: %w\n%s", f, err, out)
	}
	return options, nil
}

// runReaped is like cmd.CombinedOutput, but the program ends if this process dies.
func runReaped(cmd *exec.Cmd) ([]byte, error) {
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	done, err := proc.Reap(cmd.Process)
	if err != nil {
		return nil, errors.Join(err, cmd.Process.Kill(), cmd.Wait())
	}
	defer done()
	out, err := io.ReadAll(pipe)
	return out, errors.Join(err, cmd.Wait())
}
