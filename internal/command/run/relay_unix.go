//go:build unix

package run

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// relay gives signals to those of a command's processes that the sender has not reached.
type relay struct {
	*command
	signals <-chan os.Signal

	// A shell starts its background processes with INT and QUIT ignored. Those that have ignored
	// the interrupt get TERM once the command has ended.
	interrupt syscall.Signal
	deaf      map[int]bool

	late syscall.Signal // It asked to end when only leftover processes were at work.
}

// pass relays signals until nothing is left of the command. If one has cut short what the command
// left behind, it returns that signal.
func (c *command) pass(signals <-chan os.Signal) (cutBy syscall.Signal) {
	r, ended := relay{command: c, signals: signals, deaf: map[int]bool{}}, c.ended
	for {
		var s os.Signal
		select {
		case s = <-signals:
		case <-c.witness.inGroup.end():
			s = r.following()
		case <-c.witness.apart.end():
			s = r.following()
		case <-ended:
			if ended = nil; c.status.Signaled() {
				s = r.following()
			}
		case <-c.gone:
			if c.witness.dismiss(); !c.leftoverFailed {
				return 0
			}
			if r.late == 0 && r.isOver() {
				r.note(r.following())
			}
			return r.late
		}
		r.deliver(s, ended != nil)
	}
}

// following returns the signal that has ended another process, if it comes to us as well.
func (r *relay) following() os.Signal {
	select {
	case s := <-r.signals:
		return s
	case <-time.After(hearsayWithin):
		return nil
	}
}

// isOver reports whether the command ended too long ago for a new signal to have been the cause.
func (r *relay) isOver() bool {
	select {
	case <-r.ended:
		return time.Since(r.endedAt) > hearsayWithin
	default:
		return false
	}
}

func (r *relay) note(s os.Signal) {
	if stopsJob(s) {
		r.late, _ = s.(syscall.Signal)
	}
}

// deliver passes on s, unless it is nil, and replaces the witnesses. After the command's end there
// are none, since we would wait for them.
func (r *relay) deliver(s os.Signal, running bool) {
	send := r.fromHoldfastAlone
	if s != nil {
		if r.isOver() {
			r.note(s)
		}
		missed := r.outsideGroup()
		if r.witness.inGroup.saw() {
			send = func(s syscall.Signal) { r.signalEach(s, missed) }
			if r.witness.apart.saw() {
				send = func(syscall.Signal) {}
			}
		}
		r.send(s, send)
	}
	r.witness.dismiss()
	if r.witness = (witnesses{}); running {
		r.witness = newWitnesses()
	} else if len(r.deaf) > 0 {
		r.signalEach(syscall.SIGTERM, func(p process) bool {
			if r.deaf[p.pid] = p.pid != r.process.Pid && !p.dead && (r.deaf[p.pid] || r.deaf[p.parent]); r.deaf[p.pid] {
				r.late = r.interrupt
			}
			return r.deaf[p.pid]
		})
		clear(r.deaf)
	}
	for r.witness.inGroup != nil && len(r.signals) > 0 { // These had no witness, and probably have the same sender.
		if next := <-r.signals; next != s {
			r.send(next, send)
		}
	}
}

func (r *relay) send(sig os.Signal, send func(syscall.Signal)) {
	s, _ := sig.(syscall.Signal)
	if s == syscall.SIGINT || s == syscall.SIGQUIT {
		for _, p := range r.family() {
			if p.ignored.has(s) {
				r.deaf[p.pid], r.interrupt = true, s
			}
		}
	}
	send(s)
}

// outsideGroup matches the processes that a signal to our group has just missed. What the members
// of the group start from now on may be their clean-up, and is spared.
func (r *relay) outsideGroup() func(process) bool {
	reached := map[int]bool{}
	for _, p := range r.family() {
		reached[p.pid] = !p.apart()
	}
	return func(p process) bool {
		if _, known := reached[p.pid]; !known {
			reached[p.pid] = reached[p.parent] || !p.apart()
		}
		return !reached[p.pid]
	}
}

// fromHoldfastAlone passes on what nobody else has received. A request to end goes to all that the
// command has started, because a shell dies of TERM and leaves its children at work.
func (r *relay) fromHoldfastAlone(s syscall.Signal) {
	// After a lost connection the system tells the first process of a session, and all others
	// once that has ended.
	leader, _ := unix.Getsid(0)
	switch {
	case s == syscall.SIGTERM, s == syscall.SIGINT, s == syscall.SIGQUIT, s == syscall.SIGHUP && leader == os.Getpid():
		r.signalAll(s)
	default:
		_ = r.process.Signal(s)
	}
}
