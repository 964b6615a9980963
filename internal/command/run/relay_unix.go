//go:build unix

package run

import (
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// finishWithin is how long the remaining processes have to end by themselves under --signal-child-only. One
// that filters the command's output, such as tee, needs a moment after the command's end.
const finishWithin = 500 * time.Millisecond

// relay gives signals to those of a command's processes that the sender has not reached.
type relay struct {
	*command
	signals <-chan os.Signal
	hangsUp bool // We lead a session with a terminal, so a HUP may mean that its connection is lost.

	childOnly bool           // TERM, INT and QUIT go to the command alone while it runs.
	withheld  syscall.Signal // It is the last such signal, until the other processes have been asked to end.

	interrupt syscall.Signal // INT or QUIT, until those that ignore it have been sent TERM
	late      syscall.Signal // the first signal that the command itself has not lived to see
	lateAt    time.Time
}

// run returns when nothing is left of the command. If a signal has cut short what the command left
// behind, it returns that signal.
func (r *relay) run() (cutBy syscall.Signal) {
	var finished <-chan time.Time
	for ended := r.ended; ; {
		var s syscall.Signal
		select {
		case <-finished:
			r.endRemaining()
		case sig := <-r.signals:
			s, _ = sig.(syscall.Signal)
		case <-r.witness.inGroup.end():
			s = r.following()
		case <-r.witness.apart.end():
			s = r.following()
		case <-ended:
			if ended = nil; r.status.Signaled() || r.living() != "" && r.witness.inGroup.endsWithin(hearsayWithin/5) {
				s = r.following()
			}
		case <-r.gone:
			if r.witness.dismiss(); ended == nil && r.late == 0 && !r.failedAt.IsZero() {
				return r.following() // A signal to the group may end them before it comes here.
			} else if r.lateAt.Sub(r.failedAt) > leftBehind {
				return 0
			}
			return r.late
		}
		r.deliver(s, ended != nil)
		// A shell starts its background processes with INT and QUIT ignored. A command that succeeds has
		// dealt with the signal, and may want them to finish.
		if ended == nil && r.interrupt != 0 {
			if r.status != 0 || r.late != 0 {
				r.signalEach(syscall.SIGTERM, func(p process) bool { return p.ignored>>(r.interrupt-1)&1 != 0 })
			}
			r.interrupt = 0
		}
		if ended == nil && r.withheld != 0 && finished == nil {
			finished = time.After(finishWithin)
		}
	}
}

// endRemaining sends TERM to what the command has left behind after a withheld signal. That signal then counts as
// one that came after the command's end, so work that it cuts short is not reported as done.
func (r *relay) endRemaining() {
	if r.withheld == 0 {
		return // A later signal has reached them.
	}
	r.late, r.lateAt, r.withheld = r.withheld, time.Now(), 0
	r.signalAll(syscall.SIGTERM)
}

// following returns the signal that has ended another process, if it comes to us as well.
func (r *relay) following() (s syscall.Signal) {
	select {
	case sig := <-r.signals:
		s, _ = sig.(syscall.Signal)
	case <-time.After(hearsayWithin):
	}
	return s
}

// deliver replaces the witnesses, and passes on first unless it is zero. After the command's end
// there are no new witnesses, since we would wait for them.
func (r *relay) deliver(first syscall.Signal, running bool) {
	missed, saw := outsideGroup(), r.witness
	defer saw.dismiss()
	if r.witness = (witnesses{}); running {
		r.witness = r.newWitnesses()
	}
	batch := []syscall.Signal{first} // Whatever has come by now came before the new witnesses.
	for len(r.signals) > 0 {
		if s, _ := (<-r.signals).(syscall.Signal); !slices.Contains(batch, s) {
			batch = append(batch, s)
		}
	}
	for _, s := range slices.DeleteFunc(batch, func(s syscall.Signal) bool { return s == 0 }) {
		r.pass(s, saw, missed)
	}
}

// pass gives s to the processes that should get it. The witnesses say who has it already, and missed
// matches the processes that a signal to the group has not reached.
func (r *relay) pass(s syscall.Signal, saw witnesses, missed func(process) bool) {
	toGroup := saw.inGroup.saw()
	toEverybody := toGroup && saw.apart.saw()
	interrupts := s == syscall.SIGINT || s == syscall.SIGQUIT
	asksToEnd := interrupts || s == syscall.SIGTERM
	ended := r.hasEnded()

	if asksToEnd && r.childOnly && !ended {
		r.withheld = s
		reached := toEverybody || toGroup && !missed(process{pid: r.process.Pid})
		if !reached {
			_ = r.process.Signal(s)
		}
		return
	}
	if asksToEnd {
		r.withheld = 0
	}
	if interrupts {
		r.interrupt = s
	}
	if ended && !toGroup && r.late == 0 {
		r.late, r.lateAt = s, time.Now()
	}
	switch {
	case toEverybody:
	case toGroup:
		r.signalEach(s, missed)
	case asksToEnd, s == syscall.SIGHUP && r.hangsUp:
		r.signalAll(s) // A shell dies of TERM, and leaves its children at work.
	default:
		_ = r.process.Signal(s)
	}
}

func (c *command) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// outsideGroup matches the processes that a signal to our group has just missed. What the members
// of the group start from now on may be their clean-up, so it has to be quick, and reads no files.
func outsideGroup() func(process) bool {
	reached := map[int]bool{}
	entries, _ := os.ReadDir("/proc") // Without it only the command itself is known.
	for _, e := range slices.Backward(entries) {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			reached[pid] = !process{pid: pid}.apart()
		}
	}
	delete(reached, os.Getpid()) // An orphan becomes our child, whoever has started it.
	return func(p process) bool {
		if _, known := reached[p.pid]; !known {
			reached[p.pid] = reached[p.parent] || !p.apart()
		}
		return !reached[p.pid]
	}
}

// leadsSession reports whether we are the first process of our session.
func leadsSession() bool {
	leader, _ := unix.Getsid(0)
	return leader == os.Getpid()
}
