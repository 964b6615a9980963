//go:build unix

package run

import (
	"errors"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// command is the process that runs under the lock, with all that it has started.
type command struct {
	process *os.Process
	witness witnesses          // for pass alone
	others  map[int]bool       // children that we had before
	status  syscall.WaitStatus // of process; for whoever has seen ended
	endedAt time.Time          // likewise
	ended   chan struct{}      // closed when process has ended
	gone    chan struct{}      // closed when nothing is left of the command

	leftoverFailed bool // A process has outlived process, and not succeeded. It is for whoever has seen gone.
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
	c.witness = newWitnesses()
	attr := &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}}
	var err error
	c.process, err = os.StartProcess(path, args, attr)
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, which is the shell's
		c.process, err = os.StartProcess("/bin/sh", append([]string{"sh", path}, args[1:]...), attr)
	}
	if err != nil {
		c.witness.dismiss()
		return nil, err
	}
	go c.reap()
	return c, nil
}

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
			c.status, c.endedAt, ended = status, time.Now(), true
			close(c.ended)
		case ended && status != 0:
			c.leftoverFailed = true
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

// signalAll sends s to the command and to all that it has started, also to what starts
// meanwhile.
func (c *command) signalAll(s syscall.Signal) {
	c.signalEach(s, func(process) bool { return true })
	if os.Getpid() == 1 && len(c.family()) == 0 { // of a container whose /proc tells nothing
		_ = syscall.Kill(-1, s) // all but us
	}
}

// signalEach is signalAll for the processes that match. It spares what a process starts after it has
// caught s, since that may be its clean-up. Those outside our group are also continued, which no shell
// does after the terminal has stopped them.
func (c *command) signalEach(s syscall.Signal, matches func(process) bool) {
	family, seen, reacting := c.family(), map[int]bool{}, map[int]bool{}
	if leader := (process{pid: c.process.Pid}); matches(leader) && c.process.Signal(s) == nil && leader.apart() {
		_ = c.process.Signal(syscall.SIGCONT)
	}
	for first, more := true, true; more; first, family = false, c.family() {
		more = first
		for _, p := range family {
			switch {
			case seen[p.pid]:
			case !first && reacting[p.parent]:
				reacting[p.pid] = true
			case matches(p):
				reacting[p.pid], more = p.caught.has(s), true
				if p.pid != c.process.Pid && syscall.Kill(p.pid, s) == nil && p.apart() {
					_ = syscall.Kill(p.pid, syscall.SIGCONT)
				}
			}
			seen[p.pid] = true
		}
	}
}

// process is one that the command has started, or that was started by one of those.
type process struct {
	pid, parent     int
	name            string
	dead            bool // and not reaped yet
	ignored, caught signalSet
}

type signalSet uint64

func (set signalSet) has(s syscall.Signal) bool { return set>>(s-1)&1 != 0 }

// apart reports whether p has left our process group, as GNU timeout and daemons do.
func (p process) apart() bool {
	ours, _ := unix.Getpgid(0) // It fails only for a process that does not exist.
	group, err := unix.Getpgid(p.pid)
	return err == nil && group != ours
}
