//go:build !unix

package proc

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// On these systems a server ends with its test, but outlives a test binary that is killed.

var startReaper = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "proc-") })

func tellReaper(string, syscall.Signal, int) {}

func reapedCommand(_ syscall.Signal, path string, args []string) (cmd *exec.Cmd, done func()) {
	return exec.Command(path, args...), func() {}
}

func killGroup(*os.Process) {}

func dropRoot(*exec.Cmd) error { return nil }

func terminate(p *os.Process, _ syscall.Signal) { _ = p.Kill() }

func suspend(*os.Process) error { return errors.ErrUnsupported }
func resume(*os.Process) error  { return errors.ErrUnsupported }
