package grpcguard

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
)

// errDismissed is the cause with which [EndOnShutdown] cancels a stream.
var errDismissed = fmt.Errorf("grpcguard: the stream ends because the server is shutting down: %w", guard.ErrClosed)

// EndOnShutdown returns an interceptor that ends the streams of the given methods as soon as locks begins to
// shut down or is closed. It is for streams that never end by themselves, such as Watch of the health service,
// which would otherwise hold up the shutdown until its deadline. Put it beside [TrackStream], in either order.
//
// The handler's context is cancelled, and SendMsg and RecvMsg return as they do after a lost lease, all with an
// error that matches guard.ErrClosed. Once the handler has returned, the client gets UNAVAILABLE with the reason
// SHUTDOWN, unless the handler reports a lost lock. That code invites a retry although the handler has run, so
// list only methods that are safe to call again. A stream that arrives later gets UNAVAILABLE with the reason CLOSED.
// otelgrpc marks UNAVAILABLE as an error, so leave these methods out with its WithFilter.
//
// Methods have the form "/package.Service/Method". EndOnShutdown panics as TrackStream does, if there is no
// method, or if one is malformed or is no stream according to the generated code of its service.
func EndOnShutdown(locks *guard.Guard, fullMethods ...string) grpc.StreamServerInterceptor {
	mustBeUsable(locks)
	if len(fullMethods) == 0 {
		panic(invalid("EndOnShutdown: there are no methods"))
	}
	chosen := make(map[string]bool, len(fullMethods))
	for _, method := range fullMethods {
		mustBeStream(method)
		chosen[method] = true
	}
	closing := locks.Name("any").Closed() // All names of a Guard have the same channel.
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		if !chosen[info.FullMethod] {
			return handler(srv, ss)
		}
		select {
		case <-closing:
			return closed.fail(guard.ErrClosed, closed.retryIn(guard.ErrClosed))
		default:
			return serveUntil(closing, srv, ss, handler)
		}
	}
}

func mustBeStream(fullMethod string) {
	desc, err := findMethod(fullMethod)
	if err != nil {
		panic(err)
	}
	if desc != nil && !desc.IsStreamingServer() && !desc.IsStreamingClient() {
		panic(invalid("EndOnShutdown: %s is no stream", fullMethod))
	}
}

type endsOnShutdownKey struct{}

// endsOnShutdown reports whether ctx is that of a stream which [EndOnShutdown] cancels. A lock must not postpone that.
func endsOnShutdown(ctx context.Context) bool { return ctx.Value(endsOnShutdownKey{}) != nil }

func serveUntil(closing <-chan struct{}, srv any, ss grpc.ServerStream, handler grpc.StreamHandler) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(context.WithValue(ss.Context(), endsOnShutdownKey{}, true))
	defer cancel(nil)
	watcher.Go(func() {
		select {
		case <-closing:
			cancel(errDismissed)
		case <-ctx.Done():
		}
	})
	own := newStream(ctx, ss, nil).serve(srv, handler)
	if !errors.Is(context.Cause(ctx), errDismissed) || errors.Is(own, guard.ErrLost) {
		return withoutLockText(own)
	}
	if !errors.Is(own, errDismissed) {
		own = errors.Join(errDismissed, own)
	}
	return dismissed.fail(own, 0)
}
