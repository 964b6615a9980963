//go:build unix

package run

import (
	"os"
	"slices"
	"syscall"
	"time"
)

// signalAll sends s to the command and to all that it has started.
func (c *command) signalAll(s syscall.Signal) {
	c.signalEach(s, func(process) bool { return true })
	if os.Getpid() == 1 && len(c.family()) == 0 { // of a container whose /proc tells nothing
		_ = syscall.Kill(-1, s) // all but us
	}
}

// signalEach is signalAll for the processes that match. It first stops them all, so that none can start
// a process that misses s, and s misses the clean-up that it starts.
//
// A shell with job control would take a stopped child for a suspended job, and go on to its next step. So the
// ancestors of those processes are stopped before them and continued after them, whether they match or not.
func (c *command) signalEach(s syscall.Signal, matches func(process) bool) {
	b := broadcast{command: c, signal: s, matches: matches, targets: map[int]bool{}, reachable: map[int]bool{}}
	if root := (process{pid: c.process.Pid}); matches(root) { // Without /proc no other process is known.
		b.targets[root.pid] = true
		b.stop(root.pid)
	}
	// The first quiet pass shows that nobody is running, and the second lists what they had started by then.
	until := time.Now().Add(c.settleWithin)
	for quiet := 0; quiet < 2; {
		patient := s != syscall.SIGKILL && time.Now().Before(until) // KILL is repeated instead.
		if b.stopMore(patient) {
			quiet = 0
			time.Sleep(time.Millisecond)
		} else {
			quiet++
		}
	}
	for _, pid := range slices.Backward(b.stopped) {
		if b.targets[pid] {
			_ = b.send(pid, s) // It may have been killed meanwhile.
		}
	}
	for _, pid := range slices.Backward(b.stopped) {
		_ = b.send(pid, syscall.SIGCONT)
	}
}

// broadcast is one call of signalEach.
type broadcast struct {
	*command
	signal  syscall.Signal
	matches func(process) bool

	targets   map[int]bool // These processes get the signal.
	reachable map[int]bool // It says for each process that was sent STOP whether that has worked.
	stopped   []int        // These processes must be continued. Parents come first.
}

// stopMore makes one pass over the processes, and reports whether any of them has yet to come to a stop.
// If it is patient, it leaves a process running until that can be stopped safely.
func (b *broadcast) stopMore(patient bool) (unsettled bool) {
	stopping := map[int]bool{}
	for _, p := range b.concerned() {
		reachable, tried := b.reachable[p.pid]
		switch {
		case tried:
			stopping[p.pid] = patient && reachable && p.running // It may still complete a fork.
		case p.stopped && !b.targets[p.pid]: // Somebody has stopped this ancestor on purpose, so it must get no CONT.
		case patient && (stopping[p.parent] || b.wouldLoseSignal(p)):
			stopping[p.pid] = true
		default:
			stopping[p.pid] = b.stop(p.pid)
		}
		unsettled = unsettled || stopping[p.pid]
	}
	return unsettled
}

// concerned updates the targets, and returns them with their ancestors, parents first.
func (b *broadcast) concerned() []process {
	family := b.family()
	for _, p := range family {
		if !b.isHelper(p.pid) && b.matches(p) {
			b.targets[p.pid] = true
		}
	}
	needed := map[int]bool{}
	for _, p := range slices.Backward(family) {
		if b.targets[p.pid] || needed[p.pid] {
			needed[p.pid], needed[p.parent] = true, true
		}
	}
	return slices.DeleteFunc(family, func(p process) bool { return !needed[p.pid] })
}

// wouldLoseSignal reports whether p is a target that is just starting, and still has the handler of its parent.
func (b *broadcast) wouldLoseSignal(p process) bool {
	return b.targets[p.pid] && p.running && p.inherited>>(b.signal-1)&1 != 0
}

// stop reports false for a process that is out of reach.
func (b *broadcast) stop(pid int) bool {
	reachable := b.send(pid, syscall.SIGSTOP) == nil
	b.reachable[pid] = reachable
	if reachable {
		b.stopped = append(b.stopped, pid)
	}
	return reachable
}

func (b *broadcast) send(pid int, s syscall.Signal) error {
	if pid == b.process.Pid {
		return b.process.Signal(s) // This cannot hit another process that has got the id since.
	}
	return syscall.Kill(pid, s)
}
