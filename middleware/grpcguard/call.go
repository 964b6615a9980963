package grpcguard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// call is one call of a listed method, or without a rule one that is only tracked.
type call struct {
	*rule
	trailer func(metadata.MD)
}

// run does work under the lock and returns what the server is to answer. Work that streams ends with its client, and
// all other work may outlast that.
func (c call) run(ctx context.Context, req any, streams bool, work func(context.Context) error) error {
	names, err := c.names(ctx, req)
	if err == nil {
		err = checkNames(names)
	} else if _, chosen := status.FromError(err); chosen {
		return withoutLockText(err)
	}
	if err != nil {
		return c.refuse(ctx, err)
	}
	caller := &scope.Handler{
		Context:       scope.WithRequest(ctx, methodName(c.method)),
		KeepsDeadline: hasServersDeadline(ctx),
		IsStream:      streams,
	}
	var ran, mine bool
	var own, inside error
	err = guard.All(caller, waitingAtMost(names, c.patience(ctx)), func(ctx context.Context) error {
		ran = true
		own = work(ctx)
		mine = presented(ctx, own)
		inside = interruption(ctx, own)
		return own
	})
	if err != nil && !ran {
		return c.refuse(ctx, err)
	}
	return withoutLockText(c.answer(ctx, err, own, inside, mine))
}

// methodName names a call in the error of a shutdown.
type methodName string

func (m methodName) String() string { return string(m) }

// interruption returns the error of the call that has interrupted a handler which returned own, or nil.
// The end of the handler's own context is left out, since gRPC has codes for that.
func interruption(ctx context.Context, own error) error {
	if detached := context.WithoutCancel(ctx); ctx.Err() == nil && guard.Classify(detached, own) == guard.Interrupted {
		return cmp.Or(guard.Cause(detached), own)
	}
	return nil
}

// waitingAtMost returns a copy of names with that wait limit. The program's function may use its slice again.
func waitingAtMost(names []guard.Name, wait time.Duration) []guard.Name {
	limited := make([]guard.Name, len(names))
	for i, n := range names {
		limited[i] = n.Wait(wait)
	}
	return limited
}

// checkNames returns an error for too few or too many names, or else for the first bad one.
func checkNames(names []guard.Name) error {
	if len(names) == 0 {
		return lacks("the request names no lock")
	}
	if len(names) > scope.MaxNames {
		return lacks("the request names %d locks, and the limit is %d", len(names), scope.MaxNames)
	}
	for _, n := range names {
		if err := checkName(n); err != nil {
			return err
		}
	}
	return nil
}

// checkName finds the names that no verb accepts, so that an ErrInvalid after it
// is the program's mistake. Slashes of a part are escaped, so that two in a row
// have an empty part between them.
func checkName(n guard.Name) error {
	s := n.String()
	switch {
	case n == guard.Name{}:
		return invalid("the zero Name")
	case s == "":
		return lacks("the lock key is empty or too long")
	case strings.HasPrefix(s, "/") || strings.HasSuffix(s, "/") || strings.Contains(s, "//"):
		return lacks("a part of the lock key is empty")
	}
	return nil
}

// patience is how long the call may wait: a lock acquired at the deadline would
// be of no use to the handler.
func (c call) patience(ctx context.Context) time.Duration {
	wait := c.maxWait
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		forHandler := left / 10
		if !c.hasMaxWait && hasServersDeadline(ctx) { // That deadline would cut the handler short.
			forHandler = left / 2
		}
		wait = min(wait, left-forHandler)
	}
	return wait
}

// hasServersDeadline reports whether an interceptor has given ctx an earlier deadline than its client did. The context
// of gRPC's own stream still has the client's.
func hasServersDeadline(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	stream, known := grpc.ServerTransportStreamFromContext(ctx).(interface{ Context() context.Context })
	if !limited || !known {
		return false
	}
	ofClient, hasOne := stream.Context().Deadline()
	return !hasOne || deadline.Before(ofClient)
}

// refuse is the answer to a call that did not run and will not.
func (c call) refuse(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) && !errors.Is(err, guard.ErrClosed) {
		return &failure{status.FromContextError(ctx.Err()), err}
	}
	v := refusalOf(err)
	retryIn := v.retryIn(err)
	switch v.code {
	case codes.Aborted:
		c.pushBack(pushbackFor(ctx, retryIn))
	case codes.Internal:
		c.report(ctx, err)
	}
	return v.fail(err, retryIn)
}

// answer is the one to a call that ran: err is what the lock made of own, which
// is what the handler returned. inside is the error of a call that has interrupted it, or nil.
func (c call) answer(ctx context.Context, err, own, inside error, mine bool) error {
	gone := errors.Is(err, guard.ErrLost)
	st, has := chosenStatus(own)
	misleads := own != nil && has && saysNotRun(st) // it is that of a call that the handler made
	cutShort := inside != nil && !has
	lostALock := gone || errors.Is(inside, guard.ErrLost) || errors.Is(own, fence.ErrStale)
	if lostALock || misleads || cutShort || passesForRefusal(ctx, own) {
		c.forbidRetry(ctx)
	}
	// A cancellation is what work does when its context ends, not what it chose.
	if own != nil && has && st.Code() != codes.Canceled && !misleads {
		return own
	}
	switch {
	case gone:
		return lossOf(err).fail(err, 0)
	case misleads:
		return inner.fail(own, 0)
	case errors.Is(own, fence.ErrStale) && mine:
		return staleOwn.fail(own, 0)
	case errors.Is(own, fence.ErrStale):
		return staleTheirs.fail(own, 0)
	case errors.Is(own, fence.ErrMissing):
		return missing.fail(own, 0)
	case errors.Is(own, guard.ErrNested):
		return nested.fail(own, 0)
	case cutShort:
		return interruptionOf(inside).fail(own, 0)
	}
	return own
}

// presented reports whether err is the refusal of a token under which ctx runs.
func presented(ctx context.Context, err error) bool {
	var stale *fence.StaleError
	return errors.As(err, &stale) && stale.Presented == fence.For(ctx, stale.Name)
}

// report logs a mistake in the program, about which the client learns nothing,
// the first time that it meets a call of the method.
func (r *rule) report(ctx context.Context, err error) {
	r.reported.Do(func() {
		slog.ErrorContext(ctx, "grpcguard: calls are refused", "method", r.method, "error", err)
	})
}
