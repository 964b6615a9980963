package proc

import (
	"os"
	"syscall"
)

// Reap makes a process that a test has started end with the test binary, however
// that ends, even if it is frozen by then. Call done once it has ended.
func Reap(p *os.Process) (done func(), err error) {
	if _, err := Dir(); err != nil {
		return nil, err
	}
	tellReaper("add", syscall.SIGKILL, p.Pid)
	return func() { tellReaper("del", syscall.SIGKILL, p.Pid) }, nil
}

// Dir returns a folder that is removed when the test binary has ended, however that
// ends. Programs that do not run as root may enter it, too.
func Dir() (string, error) { return startReaper() }
