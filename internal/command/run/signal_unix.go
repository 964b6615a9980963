//go:build unix

package run

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// passedOn has the signals that holdfast passes on to the command.
var passedOn = []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}

// catch receives the signals that are passed on. HUP and INT stay ignored if the caller ignores
// them, here and in the command, as under nohup. Of others Go does not tell.
func catch() chan os.Signal {
	if signal.Ignored(syscall.SIGINT) { // by a shell without job control, for a job in the background
		signal.Ignore(syscall.SIGQUIT) // as that shell does: Go does not find out
	}
	signals := make(chan os.Signal, 16)
	for _, s := range passedOn {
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

// warn writes for people. In the background of a terminal that stops who writes (stty
// tostop) it writes all the same: the lock would be lost.
func warn(verb, format string, args ...any) {
	signal.Ignore(syscall.SIGTTOU)
	defer signal.Reset(syscall.SIGTTOU)
	cli.Fail(os.Stderr, cli.OK, verb+": "+format, args...)
}
