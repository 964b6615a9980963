//go:build unix

package run

import (
	"context"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// signalRouter gives signals to the command during a run, and lets them stop the job between runs.
type signalRouter struct {
	stop context.CancelCauseFunc

	mu      sync.Mutex
	forward chan os.Signal // nil between runs
	quit    os.Signal      // the TERM, INT or QUIT of this run
	hungUp  bool           // This run has had a HUP.
	heard   chan struct{}  // has a value once either is set
}

func stopsJob(s os.Signal) bool {
	return s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGQUIT || s == syscall.SIGHUP
}

// route returns when signals is closed.
func (r *signalRouter) route(signals <-chan os.Signal) {
	for s := range signals {
		r.mu.Lock()
		switch {
		case !stopsJob(s):
		case r.forward == nil:
			r.stop(&cli.SignalError{Signal: s})
		case s == syscall.SIGHUP:
			r.hungUp = true
			trySend(r.heard, struct{}{})
		default:
			r.quit = s
			trySend(r.heard, struct{}{})
		}
		trySend(r.forward, s)
		r.mu.Unlock()
	}
}

// beginRun returns the signals for one run's command.
func (r *signalRouter) beginRun() <-chan os.Signal {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forward, r.heard, r.quit, r.hungUp = make(chan os.Signal, 16), make(chan struct{}, 1), nil, false
	return r.forward
}

// endRun stops the job if a signal has asked for that during a run that ended with code.
func (r *signalRouter) endRun(code int) (stopped bool) {
	by := syscall.Signal(code - cli.Signalled)
	// A signal to the whole group can end the command before it arrives here. Without this wait the
	// run would count as failed, and nobody would repeat it.
	if code != cli.OK {
		wait := hearsayWithin
		if stopsJob(by) {
			wait = 2 * time.Second
		}
		select {
		case <-r.heard:
		case <-timers.After(wait):
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forward = nil
	if r.hungUp && by == syscall.SIGHUP { // A command that survives it has taken it for "reload".
		r.quit = by
	}
	if r.quit != nil {
		r.stop(&cli.SignalError{Signal: r.quit})
	}
	return r.quit != nil
}

// trySend drops v if c is full or nil.
func trySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}
