package grpcguard

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// TrackUnary returns an interceptor that makes each unary call running work of locks, as guard.Guard.Track
// does. A shutdown then waits for the call and lets it take further locks. It takes no lock itself and sends
// nothing to the store. Put it before the interceptor of [Rules], and stop the server with
// guard.Guard.ShutdownWith.
//
// A call that arrives once the Guard accepts no new work gets UNAVAILABLE, for any method. If the shutdown
// runs out of time it cancels the call's context. An error without a status becomes INTERNAL after that, or
// after a lock of the handler was lost or unreachable. So does a [Status] that says that the call did not
// run, once the handler has acquired a lock other than that of guard.Remember. From then on, the handler's own ABORTED
// or UNAVAILABLE gets the pushback -1 unless it has a RetryInfo.
//
// TrackUnary panics if locks is nil or has an option that is out of range.
func TrackUnary(locks *guard.Guard) grpc.UnaryServerInterceptor {
	mustBeUsable(locks)
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
		if info != nil {
			ctx = scope.WithRequest(ctx, methodName(info.FullMethod))
		}
		c := call{trailer: func(md metadata.MD) { _ = grpc.SetTrailer(ctx, md) }} // It fails only without a client.
		err = c.track(ctx, locks, func(ctx context.Context) (err error) {
			resp, err = handler(ctx, req)
			return err
		})
		return resp, withoutLockText(err)
	}
}

// TrackStream is [TrackUnary] for streams. When the shutdown runs out of time, SendMsg and RecvMsg return as
// after a lost lease, and the stream does not end with OK.
//
// A stream that never ends by itself holds up the shutdown until its deadline, as it does GracefulStop. End
// it with [EndOnShutdown].
func TrackStream(locks *guard.Guard) grpc.StreamServerInterceptor {
	mustBeUsable(locks)
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		ctx := ss.Context()
		if info != nil {
			ctx = scope.WithRequest(ctx, methodName(info.FullMethod))
		}
		err := call{trailer: ss.SetTrailer}.track(ctx, locks, func(ctx context.Context) error {
			return newStream(ctx, ss, nil).serve(srv, handler)
		})
		return withoutLockText(err)
	}
}

func mustBeUsable(locks *guard.Guard) {
	if locks == nil {
		panic("grpcguard: the guard is nil")
	}
	if err := locks.Err(); err != nil {
		panic(err)
	}
}

// track runs work as tracked work, and returns what the server is to answer. It needs no rule.
func (c call) track(ctx context.Context, locks *guard.Guard, work func(context.Context) error) error {
	ctx, done, err := locks.Track(ctx)
	if err != nil {
		return closed.fail(err, closed.retryIn(err))
	}
	defer done()
	ctx = context.WithValue(ctx, forbidOnceKey{}, new(sync.Once))
	own := work(ctx)
	if own == nil {
		return nil
	}
	st, hasStatus := chosenStatus(own)
	_, ofRule := errors.AsType[*failure](own)
	cancelled := errors.Is(context.Cause(ctx), guard.ErrLost)
	inside := interruption(ctx, own)
	switch {
	case saysNotRun(st) && (ofRule || !scope.Progressed(ctx)):
		return own
	case saysNotRun(st):
		own = inner.fail(own, 0)
	case cancelled && (!hasStatus || st.Code() == codes.Canceled):
		own = lossOf(context.Cause(ctx)).fail(errors.Join(own, context.Cause(ctx)), 0)
	case cancelled: // The handler has chosen its status.
	case !hasStatus && inside != nil:
		own = interruptionOf(inside).fail(own, 0)
	case scope.Progressed(ctx) && passesForRefusal(ctx, own): // The status stays, but work has run.
	default:
		return own
	}
	c.forbidRetry(ctx)
	return own
}
