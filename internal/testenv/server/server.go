// Package server runs the servers that tests of SQL talk to, each in a folder of
// its own below the temporary folder.
package server

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// startLimit is ample: a server is ready within a second or two on an idle machine.
const startLimit = time.Minute

// Binary returns the path of a program that is in PATH or in one of the folders,
// which may be patterns. Without one the test fails when the environment variable
// CI is set, and is skipped otherwise.
func Binary(t testing.TB, name string, folders ...string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, folder := range folders {
		if found, _ := filepath.Glob(filepath.Join(folder, name)); len(found) > 0 {
			return slices.Max(found)
		}
	}
	const missing = "there is no %s here: .ci/setup installs it"
	if os.Getenv("CI") != "" {
		t.Fatalf(missing, name)
	}
	t.Skipf(missing, name)
	return ""
}

// Dir returns a new folder that [Command] may write to, removed after the test.
func Dir(t testing.TB) string {
	t.Helper()
	root, err := proc.Dir() // root's t.TempDir is closed to others, and a killed test leaves it
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(root, "sql-") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("server: %v", err)
		}
	})
	if who := other(t); who != nil {
		if err := os.Chown(dir, int(who.Uid), int(who.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Command is exec.Command in dir for a program that refuses to run as root: then
// it runs as nobody.
func Command(t testing.TB, dir, binary string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(binary, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "HOME="+dir, "TMPDIR="+dir)                  // A starting MariaDB deletes the temporary tables that it finds.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: other(t)} // a Ctrl-C is for the test
	return cmd
}

// other is who runs the servers of root, nil for everybody else.
func other(t testing.TB) *syscall.Credential {
	t.Helper()
	if os.Geteuid() != 0 {
		return nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.ParseUint(nobody.Uid, 10, 32)
	gid, _ := strconv.ParseUint(nobody.Gid, 10, 32)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

// Start runs the server that command makes for a port of 127.0.0.1, and returns
// that port once the server has printed ready. The server ends with the test, and
// even when the test binary is killed.
func Start(t testing.TB, ready string, command func(port int) *exec.Cmd) int {
	t.Helper()
	var err error
	for range 5 { // somebody else may be faster to take the port
		port := freePort(t)
		if err = run(t, command(port), ready); err == nil {
			return port
		}
	}
	t.Fatal(err)
	return 0
}

func freePort(t testing.TB) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

func run(t testing.TB, cmd *exec.Cmd, ready string) error {
	t.Helper()
	log, err := os.Create(filepath.Join(cmd.Dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	done, err := proc.Reap(cmd.Process)
	if err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the log says why
		done()
		close(exited)
	}()
	t.Cleanup(func() { end(cmd.Process, exited) })
	for limit := time.After(startLimit); ; {
		out, err := os.ReadFile(log.Name())
		if err != nil || bytes.Contains(out, []byte(ready)) {
			return err
		}
		select {
		case <-exited:
			return fmt.Errorf("server: %v ended early:\n%s", cmd, out)
		case <-limit:
			return fmt.Errorf("server: %v is not ready after %v:\n%s", cmd, startLimit, out)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// end asks the server to end. PostgreSQL takes SIGQUIT for "at once, with all
// processes"; MariaDB ends in good order.
func end(p *os.Process, exited <-chan struct{}) {
	_ = p.Signal(syscall.SIGQUIT) // fails only when it is gone already
	select {
	case <-exited:
	case <-time.After(startLimit):
		_ = p.Kill()
		<-exited
	}
}
