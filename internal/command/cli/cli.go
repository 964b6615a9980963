// Package cli is what the subcommands of holdfast share: exit codes, the
// parsers of input, signals, and whether there is a terminal.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// Exit codes. Those from 64 on follow sysexits.h where it has a fitting one,
// those from 126 on what shells do. Lost lies outside of sysexits.h, so that no
// command means something else by it.
const (
	OK          = 0
	Failed      = 1
	Usage       = 64
	Unavailable = 69  // the store could not be asked, or refused
	Conflict    = 75  // held by another
	Lost        = 79  // the lease ended before the command did
	TimedOut    = 124 // --timeout has ended the command; timeout(1) has the same code
	CannotRun   = 126
	NotFound    = 127
	Signalled   = 128 // plus the number of the signal
)

// EnvStore is the environment variable that stands in for --store.
const EnvStore = "HOLDFAST_STORE"

var warned sync.Map

// Warn writes a warning to standard error, unless it has been written before.
func Warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, repeated := warned.LoadOrStore(text, nil); !repeated {
		Fail(os.Stderr, OK, "warning: %s", text)
	}
}

// Fail writes a line for people to w and returns code.
func Fail(w io.Writer, code int, format string, args ...any) int {
	fmt.Fprintln(w, "holdfast:", Redact(fmt.Sprintf(format, args...)))
	return code
}

// SignalError is the cause of a context that a signal has ended.
type SignalError struct{ Signal os.Signal }

func (e *SignalError) Error() string { return e.Signal.String() }

// Code is the exit code of a program that the signal has ended.
func (e *SignalError) Code() int {
	n, _ := e.Signal.(syscall.Signal)
	return Signalled + int(n)
}

// Interruptible returns a context that ends with the first of the signals that
// ask a program to end; a [*SignalError] is its cause. The second one ends the
// program as usual. Call stop when the context is no longer needed.
func Interruptible(parent context.Context) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, os.Interrupt, syscall.SIGTERM)
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case s := <-caught:
			cancel(&SignalError{s})
		case <-ctx.Done():
		}
		signal.Stop(caught)
	}()
	return ctx, func() { cancel(nil); <-done }
}

// Interrupted reports whether a signal has ended ctx, and with which exit code
// the program should end.
func Interrupted(ctx context.Context) (code int, ok bool) {
	var e *SignalError
	if ctx.Err() == nil || !errors.As(context.Cause(ctx), &e) {
		return 0, false
	}
	return e.Code(), true
}
