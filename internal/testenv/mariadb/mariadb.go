// Package mariadb gives tests a real MariaDB.
package mariadb

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/server"
)

const debian = "/usr/sbin" // not in everybody's PATH

// Start runs a server for the rest of the test, empty and on a port of its own, and
// returns the data source name of its database for go-sql-driver/mysql.
func Start(t testing.TB) (dsn string) {
	t.Helper()
	binary := server.Binary(t, "mariadbd", debian)
	dir := server.Dir(t)
	data := "--datadir=" + filepath.Join(dir, "data")
	install := server.Command(t, dir, server.Binary(t, "mariadb-install-db"),
		"--no-defaults", data, "--auth-root-authentication-method=normal", "--skip-name-resolve")
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("mariadb: mariadb-install-db: %v\n%s", err, out)
	}
	port := server.Start(t, "ready for connections", func(port int) *exec.Cmd {
		return server.Command(t, dir, binary, "--no-defaults", data, "--bind-address=127.0.0.1", fmt.Sprint("--port=", port),
			"--socket="+filepath.Join(dir, "socket"), "--innodb-flush-log-at-trx-commit=0") // tests kill servers, not machines
	})
	return fmt.Sprintf("root@tcp(127.0.0.1:%d)/test", port)
}
