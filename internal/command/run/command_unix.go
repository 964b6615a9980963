//go:build unix

package run

import (
	"errors"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// command is the process that runs under the lock, with all that it has started.
type command struct {
	process  *os.Process
	witness  witnesses          // Only the relay uses them once the command has started.
	watchdog *watchdog          // Only reap uses it once the command has started.
	others   map[int]bool       // children that we had before
	status   syscall.WaitStatus // of process; for whoever has seen ended
	ended    chan struct{}      // closed when process has ended
	gone     chan struct{}      // closed when nothing is left of the command

	settleWithin time.Duration // It limits how long a signal waits for forks in progress.

	helperIDs sync.Map  // It has the process ids of the witnesses and the watchdog, which are no part of the command.
	failedAt  time.Time // It says when a leftover process last failed, and may be read once gone is closed.
}

// start runs path with args, the first of which is its name. All files that our caller has
// opened are the command's too.
func start(path string, args []string) (*command, error) {
	c := &command{others: map[int]bool{}, ended: make(chan struct{}), gone: make(chan struct{})}
	adopt()
	if _, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); err == nil { // a shell became us with "exec"
		for _, p := range c.family() {
			c.others[p.pid] = true
		}
	}
	if os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()) { // sockets are for the process with that number
		path, args = "/bin/sh", append([]string{"sh", "-c", `LISTEN_PID=$$ exec "$0" "$@"`, path}, args[1:]...)
	}
	// Before the command, which may ask for the keyboard at once: the system would stop us, and our
	// shell would not hear of it while we start a process.
	c.witness, c.watchdog = c.newWitnesses(), c.startWatchdog()
	attr := &os.ProcAttr{Env: c.watchdog.environ(), Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}}
	var err error
	c.process, err = os.StartProcess(path, args, attr)
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, which is the shell's
		c.process, err = os.StartProcess("/bin/sh", append([]string{"sh", path}, args[1:]...), attr)
	}
	if err != nil {
		c.endHelpers()
		return nil, err
	}
	c.watchdog.watch(c.process.Pid)
	go c.reap()
	return c, nil
}

// endHelpers ends and reaps the witnesses and the watchdog of a command that could not be started. Otherwise
// "holdfast job" would collect zombies with each due time.
func (c *command) endHelpers() {
	c.witness.dismiss()
	c.dismissWatchdog()
	for id := range c.helperIDs.Range {
		pid, _ := id.(int)
		_, _ = syscall.Wait4(pid, nil, 0, nil)
	}
}

func (c *command) isHelper(pid int) bool {
	_, ok := c.helperIDs.Load(pid)
	return ok
}

// family is the command and all that it has started, parents first; none where there is no
// /proc, or that of another PID namespace.
func (c *command) family() []process { return descendants([]int{os.Getpid()}, c.others) }

// reap waits for the command and for all that became our child since its parent has ended.
func (c *command) reap() {
	defer close(c.gone)
	for ended := false; ; {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case err != nil: // there are no children
			return
		case pid == c.process.Pid:
			c.status, ended = status, true
			close(c.ended)
		default:
			if _, helper := c.helperIDs.LoadAndDelete(pid); !helper && ended && status != 0 {
				c.failedAt = time.Now()
			}
		}
		if ended && c.watchdog != nil && !c.hasProcesses() {
			c.dismissWatchdog()
		}
		if ended && len(c.others) > 0 && len(c.family()) == 0 {
			return
		}
	}
}

// result is the exit code of a command that has ended, and the signal it died of.
func (c *command) result() (code int, by syscall.Signal) {
	if c.status.Signaled() {
		by = c.status.Signal()
		return cli.Signalled + int(by), by
	}
	return c.status.ExitStatus(), 0
}

// process is one that the command has started, or that was started by one of those.
type process struct {
	pid, parent int
	name        string
	dead        bool   // and not reaped yet
	running     bool   // It is on a CPU, or waits for one or inside the kernel.
	stopped     bool   // A signal or a debugger has stopped it.
	ignored     uint64 // Bit n-1 is set if the process ignores signal n.
	inherited   uint64 // Bit n-1 is set if it catches signal n, and has hardly run since its fork.
}

// apart reports whether p has left our process group, as GNU timeout and daemons do.
func (p process) apart() bool {
	ours, _ := unix.Getpgid(0) // It fails only for a process that does not exist.
	group, err := unix.Getpgid(p.pid)
	return err == nil && group != ours
}
