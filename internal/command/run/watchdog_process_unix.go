//go:build unix

package run

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// adoptionPoll is how often the watchdog looks for processes that holdfast has adopted.
const adoptionPoll = 500 * time.Millisecond

// Watchdog is the process of a [watchdog]. Its arguments are the id of the run, the process id of holdfast, and those of
// the children that holdfast had before the command. Its input is the process id of the command, and ends with holdfast.
//
// Once holdfast is dead, its children belong to process 1. So the watchdog finds the command in two ways: by the
// children that it has seen before, and by [runMarker]. The first misses a process that was orphaned just now, and
// the second a daemon that overwrites its environment.
func Watchdog(args []string) int {
	signal.Ignore(passedOn...) // systemd sends TERM to every process, and holdfast may be killed during the clean-up.
	setName(watchdogName)
	w, err := parseWatch(args)
	if err != nil {
		return cli.Fail(os.Stderr, cli.Usage, "%s is for holdfast's own use: %v", WatchdogCommand, err)
	}
	var command int
	_, _ = fmt.Scanln(&command) // It fails if holdfast has died already.
	if command > 1 {
		w.add(command)
		w.followUntilEOF(os.Stdin)
	}
	w.dropEnded()
	killTrees(slices.Collect(maps.Keys(w.children)))
	w.killMarkedOrphans()
	return cli.OK
}

// watch is what the watchdog knows of a run.
type watch struct {
	marker   string
	holdfast int
	spared   []int
	children map[int]*os.Process // A handle notices that its process has ended, even if another has got the id.
}

func parseWatch(args []string) (*watch, error) {
	if len(args) < 2 {
		return nil, errors.New("want the ids of a run and of a process")
	}
	var pids []int
	for _, arg := range args[1:] {
		pid, err := strconv.Atoi(arg)
		if err != nil {
			return nil, err
		}
		pids = append(pids, pid)
	}
	return &watch{marker: runMarker(args[0]), holdfast: pids[0], spared: append(pids[1:], os.Getpid()), children: map[int]*os.Process{}}, nil
}

// followUntilEOF keeps the children up to date until the input ends.
func (w *watch) followUntilEOF(input io.Reader) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, input)
	}()
	for poll := time.Tick(adoptionPoll); ; {
		select {
		case <-ended:
			return
		case <-poll:
			w.dropEnded()
			w.addAdopted()
		}
	}
}

func (w *watch) addAdopted() {
	children := childrenOf(w.holdfast)
	if os.Getppid() != w.holdfast { // It has died, so the id may be that of another process.
		return
	}
	for _, pid := range children {
		w.add(pid)
	}
}

func (w *watch) add(pid int) {
	if w.children[pid] == nil && !slices.Contains(w.spared, pid) {
		w.children[pid], _ = os.FindProcess(pid) // On Unix it does not fail.
	}
}

func (w *watch) dropEnded() {
	for pid, child := range w.children {
		if errors.Is(child.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			_ = child.Release()
			delete(w.children, pid)
		}
	}
}

// killMarkedOrphans kills the trees of the orphans that have the marker, until two searches in a row find no new one. A
// single search misses a process that is just being forked, or is in the middle of an exec.
//
// The orphans of the command go to the same parent as the watchdog. The marker alone proves nothing, since a service
// manager such as pm2 copies the environment of its client to the services that it starts.
func (w *watch) killMarkedOrphans() {
	killed := map[int]bool{}
	for quiet := 0; quiet < 2; time.Sleep(killAgain) {
		parent := os.Getppid()
		found := childrenWith(w.marker, w.holdfast, parent)
		found = slices.DeleteFunc(found, func(pid int) bool { return killed[pid] })
		knowsNewParent := parent != w.holdfast // A dying holdfast closes our input before it ceases to be our parent.
		if len(found) == 0 && knowsNewParent {
			quiet++
			continue
		}
		quiet = 0
		killTrees(found)
		for _, pid := range found {
			killed[pid] = true
		}
	}
}

// killTrees kills the roots and their descendants. It first stops them all, so that none starts another process.
//
// Even the roots are stopped only after their descendants are listed. The system sends HUP to a stopped process whose
// group has just lost holdfast, and a shell that dies of it no longer leads to its children.
func killTrees(roots []int) {
	known := map[int]bool{}
	for _, pid := range roots {
		known[pid] = true
	}
	newDescendants := func() (found []int) {
		for _, p := range descendants(slices.Collect(maps.Keys(known)), known) {
			known[p.pid], found = true, append(found, p.pid)
		}
		return found
	}
	var stopped []int
	more := stopEach(slices.Concat(roots, newDescendants()))
	for len(more) > 0 {
		stopped = append(stopped, more...)
		more = stopEach(newDescendants())
	}
	// Children come first, because the system continues a stopped process group that loses its parent.
	for _, pid := range slices.Backward(stopped) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// stopEach returns the processes that it has stopped. Those of another user are out of reach.
func stopEach(pids []int) (stopped []int) {
	for _, pid := range pids {
		if nameOf(pid) == watchdogName { // That of an inner holdfast ends by itself, and may have stopped a process by now.
			continue
		}
		if syscall.Kill(pid, syscall.SIGSTOP) == nil {
			stopped = append(stopped, pid)
		}
	}
	return stopped
}
