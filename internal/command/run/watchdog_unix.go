//go:build unix

package run

import (
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// watchdog is a second process of this program, which kills the command if holdfast dies. Otherwise the command would
// work on while its lease expires and others take the lock. The kernel's signal at the death of a parent cannot do
// that, since it reaches only the child, and not the step that a script is running.
//
// This file is the side of holdfast, and [Watchdog] is that of the other process. All methods do nothing on nil.
type watchdog struct {
	pid   int
	runID string   // See [runMarker].
	alive *os.File // It is the end of a pipe, which the system closes when holdfast dies.
}

// watchdogName is what ps and top show.
const watchdogName = "lock-watchdog"

// runMarker returns the variable by which the watchdog recognizes the processes of one run, wherever they have moved.
// The id is part of its name, so that a holdfast inside another keeps the outer one's variable.
func runMarker(runID string) string { return "HOLDFAST_RUN_" + runID + "=1" }

// startWatchdog returns nil if none is needed or can be started. Without /proc a program cannot find its own file, and
// such a system should still run its jobs.
func (c *command) startWatchdog() *watchdog {
	if os.Getpid() == 1 { // The system kills all processes of a container when the first one ends.
		return nil
	}
	w, err := newWatchdog(c.others)
	if err != nil {
		cli.Warn("the command will run on if holdfast is killed, since its watchdog cannot be started: %v", err)
		return nil
	}
	c.helperIDs.Store(w.pid, nil)
	return w
}

func newWatchdog(spared map[int]bool) (*watchdog, error) {
	runID := rand.Text()
	args := []string{WatchdogCommand, runID, strconv.Itoa(os.Getpid())}
	for pid := range spared {
		args = append(args, strconv.Itoa(pid))
	}
	cmd, err := cli.Self(args...)
	if err != nil {
		return nil, err
	}
	stdin, alive, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	cmd.Stdin = stdin
	// With a name and a session of its own, it survives "pkill -9 -f holdfast" and a KILL to our process group.
	cmd.Args[0], cmd.SysProcAttr = watchdogName, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		_ = alive.Close()
		return nil, err
	}
	w := &watchdog{pid: cmd.Process.Pid, runID: runID, alive: alive}
	_ = cmd.Process.Release() // It is reaped with the command, and needs no descriptor.
	return w, nil
}

// environ returns the environment for the command.
func (w *watchdog) environ() []string {
	if w == nil {
		return os.Environ()
	}
	return append(os.Environ(), runMarker(w.runID))
}

// watch names the command's process.
func (w *watchdog) watch(pid int) {
	if w != nil {
		_, _ = fmt.Fprintln(w.alive, pid) // It fails only if somebody has killed the watchdog.
	}
}

// dismissWatchdog must not run beside [command.reap], or the watchdog's id could be that of another process.
func (c *command) dismissWatchdog() {
	if c.watchdog == nil {
		return
	}
	if c.isHelper(c.watchdog.pid) { // It has not been reaped yet.
		_ = syscall.Kill(c.watchdog.pid, syscall.SIGKILL)
	}
	_ = c.watchdog.alive.Close()
	c.watchdog = nil
}

// hasProcesses reports whether anything is left of a command that has ended. Each such process has an ancestor among
// our children, which stays there until we reap it, so none can slip past by forking.
func (c *command) hasProcesses() bool {
	return slices.ContainsFunc(childrenOf(os.Getpid()), func(pid int) bool { return !c.isHelper(pid) && !c.others[pid] })
}
