package grpcguard

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// Status maps an error of guard.Do or guard.Value to an RPC status, for handlers that take a lock
// themselves and for frameworks such as connect-go. It uses the codes, messages and details of
// the interceptors, so it names neither the lock nor its holder. It sets no trailer.
//
// ran says whether the function under the lock was called. If it was, every error of a lock or a
// fence becomes INTERNAL, even the guard.ErrHeld of an inner lock, because a retry could repeat
// work. The same is true, whatever ran says, of a lock that was requested with the context of another
// lock's work. A bad lock name is INTERNAL too, so validate the request first. In a handler that may
// take several locks one after the other, use [StatusContext].
//
// ok is false if err is nil, or is the function's own error and has nothing to do with locks.
func Status(err error, ran bool) (st *status.Status, ok bool) {
	if err == nil {
		return nil, false
	}
	v := refusalOf(err)
	isRefusal := v == contended || v == unavailable || v == closed
	switch {
	case !ran && isRefusal && errors.Is(err, scope.ErrInWork):
		v = inner
	case !ran:
		for _, ended := range []error{context.Canceled, context.DeadlineExceeded} {
			if v == other && errors.Is(err, ended) {
				return status.FromContextError(ended), true
			}
		}
	case errors.Is(err, guard.ErrLost):
		v = lossOf(err)
	case errors.Is(err, fence.ErrStale):
		v = staleOwn
	case errors.Is(err, fence.ErrMissing):
		v = missing
	case isRefusal, saysNotRun(status.Convert(err)):
		v = inner
	case v == other, v == badKey:
		return nil, false
	}
	return v.statusFor(err, v.retryIn(err)), true
}

// StatusContext is [Status] for a lock that was requested with ctx. It also never says that the call did not run if
// ctx is under another lock, or belongs to a tracked request in which work has begun under one. The status is
// INTERNAL then. Requests are tracked by [TrackUnary], [TrackStream] and httpguard.Track.
func StatusContext(ctx context.Context, err error, ran bool) (st *status.Status, ok bool) {
	st, ok = Status(err, ran)
	begun := scope.Locked(ctx) || scope.Progressed(ctx)
	if begun && saysNotRun(st) {
		return Status(err, true)
	}
	return st, ok
}
