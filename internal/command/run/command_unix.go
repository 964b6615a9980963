//go:build unix

package run

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// command is the process that runs under the lock, with all that it has started.
type command struct {
	process *os.Process
	witness witnesses          // Only the relay uses them once the command has started.
	others  map[int]bool       // children that we had before
	status  syscall.WaitStatus // of process; for whoever has seen ended
	ended   chan struct{}      // closed when process has ended
	gone    chan struct{}      // closed when nothing is left of the command

	settleWithin time.Duration // It limits how long a signal waits for forks in progress.

	witnessIDs sync.Map  // It has the process ids of the witnesses, which are no part of the command.
	failedAt   time.Time // It says when a leftover process last failed, and may be read once gone is closed.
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
	c.witness = c.newWitnesses()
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
			c.status, ended = status, true
			close(c.ended)
		default:
			if _, witness := c.witnessIDs.LoadAndDelete(pid); !witness && ended && status != 0 {
				c.failedAt = time.Now()
			}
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

// signalAll sends s to the command and to all that it has started.
func (c *command) signalAll(s syscall.Signal) {
	c.signalEach(s, func(process) bool { return true })
	if os.Getpid() == 1 && len(c.family()) == 0 { // of a container whose /proc tells nothing
		_ = syscall.Kill(-1, s) // all but us
	}
}

// signalEach is signalAll for the processes that match. It first stops them all, so that none can start
// a process that misses s, and s misses the clean-up that it starts. Parents are stopped first and
// continued last, so that they do not notice.
func (c *command) signalEach(s syscall.Signal, matches func(process) bool) {
	var stopped []func(syscall.Signal) error
	stopping := map[int]bool{} // It is false for a process that is out of reach.
	stop := func(pid int, send func(syscall.Signal) error) {
		if stopping[pid] = send(syscall.SIGSTOP) == nil; stopping[pid] {
			stopped = append(stopped, send)
		}
	}
	if matches(process{pid: c.process.Pid}) {
		stop(c.process.Pid, func(s syscall.Signal) error { return c.process.Signal(s) })
	}
	// The first quiet pass shows that nobody is running, and the second lists what they had started by then.
	until := time.Now().Add(c.settleWithin)
	for quiet := 0; quiet < 2; {
		before, forking := len(stopped), false
		patient := s != syscall.SIGKILL && time.Now().Before(until) // KILL is repeated instead.
		for _, p := range c.family() {
			_, seen := stopping[p.pid]
			switch _, witness := c.witnessIDs.Load(p.pid); {
			case witness || !matches(p):
			case patient && p.running && (stopping[p.pid] || p.inherited>>(s-1)&1 != 0):
				forking = true // It may still complete a fork, or would lose s to the handler of its parent.
			case !seen:
				stop(p.pid, func(s syscall.Signal) error { return syscall.Kill(p.pid, s) })
			}
		}
		if quiet++; forking || before < len(stopped) {
			quiet = 0
			time.Sleep(time.Millisecond)
		}
	}
	for _, next := range []syscall.Signal{s, syscall.SIGCONT} {
		for _, send := range slices.Backward(stopped) {
			_ = send(next) // It may have been killed meanwhile.
		}
	}
}

// process is one that the command has started, or that was started by one of those.
type process struct {
	pid, parent int
	name        string
	dead        bool   // and not reaped yet
	running     bool   // It is on a CPU, or waits for one or inside the kernel.
	ignored     uint64 // Bit n-1 is set if the process ignores signal n.
	inherited   uint64 // Bit n-1 is set if it catches signal n, and has hardly run since its fork.
}

// apart reports whether p has left our process group, as GNU timeout and daemons do.
func (p process) apart() bool {
	ours, _ := unix.Getpgid(0) // It fails only for a process that does not exist.
	group, err := unix.Getpgid(p.pid)
	return err == nil && group != ours
}
