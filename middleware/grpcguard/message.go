package grpcguard

import (
	"errors"
	"fmt"
	"slices"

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

// withoutLockText returns an error that has the status inside err, with that status's own message, if err also
// holds the error of a lock. gRPC would send the whole text of err. The interceptors outside still get that text.
//
// Source: status.FromError, https://pkg.go.dev/google.golang.org/grpc/status#FromError
func withoutLockText(err error) error {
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
