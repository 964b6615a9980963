package grpcguard

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// This file keeps the names, holders and tokens of locks out of the messages that clients read.

// streamError is a failure of SendMsg or RecvMsg. Its text is that of its status, because handlers often put
// that text into a status of their own.
type streamError struct{ *failure }

func (e streamError) Error() string { return e.status.Message() }

func (v verdict) endStream(cause error) error {
	return streamError{&failure{v.statusFor(cause, 0), cause}}
}

// statusError is what gRPC looks for in the error of a handler.
type statusError interface {
	error
	GRPCStatus() *status.Status
}

// withoutLockText returns err, or an error that wraps it and shows its client nothing of a lock. The code and the details
// stay, and the interceptors outside still get the whole text.
func withoutLockText(err error) error {
	if err == nil {
		return nil
	}
	err = withOwnMessage(err)
	sent, hasStatus := status.FromError(err)
	if !hasStatus {
		sent = status.FromContextError(err) // The server does the same.
	}
	leaks := lockText.MatchString(sent.Message()) || !hasStatus && namesLock(err)
	if !leaks {
		return err
	}
	neutral := sent.Proto()
	neutral.Message = neutralMessage
	replaced := &failure{status.FromProto(neutral), err}
	if _, chosen := chosenStatus(err); !chosen {
		return unchosenError{replaced}
	}
	return replaced
}

const neutralMessage = "the call has failed because of a lock"

// lockText finds the errors that quote the name of a lock, even if they were copied as text, as by status.Errorf. It is
// narrow, so that it leaves the messages of a program's own package called guard alone.
var lockText = regexp.MustCompile(`(?s)\b(?:` + strings.Join([]string{
	`guard: ".*" (?:is held by|was used)`,
	`guard: (?:lease|waiting for|a shutdown|held by|store unavailable|not supported by|this context holds|closed:|invalid:).*"`,
	`fence: (?:token \d|the lease with).*"`,
	`sqlfence: .*"`,
}, "|") + `)`)

// unchosenError is the error of a handler that has chosen no status. It has one only to replace its message.
type unchosenError struct{ *failure }

// chosenStatus is status.FromError, except that the status of an [unchosenError] does not count.
func chosenStatus(err error) (st *status.Status, chosen bool) {
	st, hasStatus := status.FromError(err)
	inside, _ := errors.AsType[statusError](err)
	_, unchosen := inside.(unchosenError)
	return st, hasStatus && !unchosen
}

// withOwnMessage returns an error that has the status inside err, with that status's own message, if err also
// holds the error of a lock. gRPC would send the whole text of err.
//
// Source: status.FromError, https://pkg.go.dev/google.golang.org/grpc/status#FromError
func withOwnMessage(err error) error {
	inside, hasStatus := errors.AsType[statusError](err)
	if !hasStatus {
		return err
	}
	if ofStream, is := inside.(streamError); is {
		return &failure{ofStream.status, fmt.Errorf("%w: %w", err, ofStream.err)}
	}
	_, bare := err.(statusError) //nolint:errorlint // gRPC makes the same distinction.
	if bare || !namesLock(err) || inside.GRPCStatus() == nil {
		return err
	}
	return &failure{inside.GRPCStatus(), err}
}

// namesLock reports whether the text of err may have the name of a lock.
func namesLock(err error) bool {
	ofLocks := []error{guard.ErrLost, guard.ErrHeld, guard.ErrUnavailable, guard.ErrNested, fence.ErrStale}
	return slices.ContainsFunc(ofLocks, func(target error) bool { return errors.Is(err, target) })
}
