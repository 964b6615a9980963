//go:build unix

package run

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// catch receives the signals that are passed on. HUP and INT stay ignored if the caller ignores
// them, here and in the command, as under nohup. Of others Go does not tell.
func catch() chan os.Signal {
	if signal.Ignored(syscall.SIGINT) { // by a shell without job control, for a job in the background
		signal.Ignore(syscall.SIGQUIT) // as that shell does: Go does not find out
	}
	signals := make(chan os.Signal, 16)
	for _, s := range []os.Signal{
		syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2,
	} {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	// A write to a stderr that nobody reads any more has to fail, not to end us.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return signals
}

// interrupt ends a context with the first signal, until the function is called that it returns.
func interrupt(cancel context.CancelCauseFunc, signals <-chan os.Signal) (ready func()) {
	enough, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		select {
		case s := <-signals:
			cancel(&cli.SignalError{Signal: s})
		case <-enough:
		}
	}()
	return sync.OnceFunc(func() { close(enough); <-done })
}

// pass gives signals to those of the command's processes that the sender has not reached.
func (c *command) pass(signals <-chan os.Signal) {
	ended, w := c.ended, c.witness
	defer func() { w.dismiss() }()
	var unheeded uint64 // has the bits of INT and QUIT once they have come, as process.ignored has
	relay := func(sig os.Signal) {
		s, _ := sig.(syscall.Signal)
		if s == syscall.SIGINT || s == syscall.SIGQUIT {
			unheeded |= 1 << (s - 1)
		}
		if !w.inGroup.saw() {
			c.signal(s)
		} else if !w.apart.saw() {
			c.signalEach(s, process.apart)
		}
	}
	for {
		var sig os.Signal
		select {
		case <-c.gone:
			return
		case sig = <-signals:
		case <-w.inGroup.end():
			sig = following(signals)
		case <-w.apart.end():
			sig = following(signals)
		case <-ended:
			if ended = nil; c.status.Signaled() {
				sig = following(signals)
			}
		}
		if sig != nil {
			relay(sig)
		}
		w.dismiss()
		if w = (witnesses{}); ended != nil { // They would keep us waiting after the command's end.
			w = newWitnesses()
		}
		for w.inGroup != nil && len(signals) > 0 {
			if next := <-signals; next != sig { // A copy came to the group while it had no witness.
				relay(next)
			}
		}
		if ended == nil && unheeded != 0 { // A shell starts its background processes with both ignored.
			c.signalEach(syscall.SIGTERM, func(p process) bool { return p.ignored&unheeded != 0 })
			unheeded = 0
		}
	}
}

// following returns the signal that has ended another process, if it comes to us as well.
func following(signals <-chan os.Signal) os.Signal {
	select {
	case s := <-signals:
		return s
	case <-time.After(hearsayWithin):
		return nil
	}
}

// signal passes on what was sent to holdfast alone. A request to end goes to all that the command
// has started, because a shell dies of TERM and leaves its children at work.
func (c *command) signal(s syscall.Signal) {
	// After a lost connection the system tells the first process of a session, and all others
	// once that has ended.
	leader, _ := unix.Getsid(0)
	switch {
	case s == syscall.SIGTERM, s == syscall.SIGINT, s == syscall.SIGQUIT, s == syscall.SIGHUP && leader == os.Getpid():
		c.signalAll(s)
	default:
		_ = c.process.Signal(s)
	}
}

// warn writes for people. In the background of a terminal that stops who writes (stty
// tostop) it writes all the same: the lock would be lost.
func warn(verb, format string, args ...any) {
	signal.Ignore(syscall.SIGTTOU)
	defer signal.Reset(syscall.SIGTTOU)
	cli.Fail(os.Stderr, cli.OK, verb+": "+format, args...)
}
