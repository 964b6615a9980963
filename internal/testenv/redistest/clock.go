package redistest

import (
	_ "embed"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

//go:embed shim/clock.c
var shimSource []byte

var shim = sync.OnceValues(buildShim)

// NodesWithClock is [Nodes] with wall clocks of their own, which start ahead of
// ours by offset, and which [Server.SetClock] steps. It skips the test on other
// systems than Linux. A C compiler is needed; see [proc.Check] for what happens without one.
func NodesWithClock(t testing.TB, n int, offset time.Duration, args ...string) []*Server {
	t.Helper()
	return Kind(0).NodesWithClock(t, n, offset, args...)
}

// NodesWithClock is [NodesWithClock] for servers of this kind.
func (k Kind) NodesWithClock(t testing.TB, n int, offset time.Duration, args ...string) []*Server {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("a clock that can be stepped needs LD_PRELOAD and the system calls of Linux")
	}
	_, err := shim()
	proc.Check(t, err)
	return startAll(t, n, setup{kind: k, clock: &offset, args: args})
}

// SetClock steps the wall clock of a server of [NodesWithClock]: from now on it
// is ahead of ours by offset, also after a restart.
func (s *Server) SetClock(offset time.Duration) {
	s.t.Helper()
	s.changeClock(0, int64(offset))
}

// StopClock makes the wall clock of a server of [NodesWithClock] stand still at the given time.
// From then on only StopClock moves it.
func (s *Server) StopClock(at time.Time) {
	s.t.Helper()
	s.changeClock(1, at.UnixNano())
}

func (s *Server) changeClock(word, ns int64) {
	s.t.Helper()
	if s.setup.clock == nil {
		s.t.Errorf("redistest: the clock of server %s is everybody's, use NodesWithClock", s.Addr())
		return
	}
	s.check(writeClock(s.p.Dir, word, ns))
	if strings.Contains(s.p.Log(), "Valkey") {
		time.Sleep(time.Millisecond) // it looks at the clock no more often
	}
}

func buildShim() (string, error) {
	root, err := proc.Dir()
	if err != nil {
		return "", err
	}
	if strings.ContainsAny(root, " :") { // The server would run with the machine's clock, and report nothing.
		return "", fmt.Errorf("redistest: LD_PRELOAD cannot name a file in %q; set TMPDIR to a path without spaces and colons", root)
	}
	source, path := filepath.Join(root, "clock.c"), filepath.Join(root, "clock.so")
	if err := os.WriteFile(source, shimSource, 0o600); err != nil {
		return "", err
	}
	out, err := exec.Command("cc", "-O2", "-Wall", "-shared", "-fPIC", "-o", path, source).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("redistest: a C compiler that builds the clock is %w (apt-get install gcc): %w: %s", proc.ErrMissing, err, out)
	}
	return path, nil
}

// writeClock writes the 8 bytes at once: the server reads them at any time.
func writeClock(dir string, word, ns int64) error {
	f, err := os.OpenFile(clockFile(dir), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(ns)), 8*word)
	return err
}

func clockFile(dir string) string { return filepath.Join(dir, "clock") }

func clockEnv(dir string) []string {
	path, _ := shim() // NodesWithClock has checked the error.
	return append(serverEnv(dir), "LD_PRELOAD="+path, "CLOCK_OFFSET="+clockFile(dir))
}
