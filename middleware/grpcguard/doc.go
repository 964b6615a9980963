// Package grpcguard runs gRPC methods under a distributed lock, on the server.
//
//	orders := locks.Class("order")
//	locked, err := grpcguard.New(
//		grpcguard.Field("/shop.v1.Orders/Pay", orders, "order.id"),
//		grpcguard.Metadata("/shop.v1.Orders/Import", orders, "tenant"),
//	)
//	server := grpc.NewServer(locked.ServerOptions()...)
//	shop.RegisterOrdersServer(server, impl)
//	err = locked.Check(server)
//
// Calls of the listed methods with the same key run one after the other, over
// all processes that share the store; other methods pass. The lock is held from
// before the handler starts until after it has returned, for a stream too. The
// handler's context ends, with a cause matching guard.ErrLost, when the lease is
// lost, and carries the fencing token (package fence). All spellings of a UUID or a decimal integer are the same key; see
// "Spellings of an id" in package httpguard. [MethodAll] holds several locks for one call.
//
// If the call is cancelled or reaches its client's deadline, a handler that has begun gets a minute more to finish, so
// that the client's next call does not run beside it. The deadline of its context is that much later too. A method with
// a stream of responses gets no such time, and an earlier deadline that an interceptor has set stays in force.
// guard.RunToCompletion replaces these rules. grpc.Server.Stop counts as a cancellation, so stop the server with
// guard.Guard.ShutdownWith.
//
// # Statuses
//
// The trailer grpc-retry-pushback-ms steers the retries of a client with a retry
// policy: a number is when to try again, -1 forbids it.
//
//	Status             Handler ran  Pushback  Cause
//	ABORTED            no           a delay   Another call holds the lock.
//	UNAVAILABLE        no                     The store is unreachable, or the Guard is closed.
//	INVALID_ARGUMENT   no                     The call has no usable key.
//	CANCELLED          no                     The client has left.
//	DEADLINE_EXCEEDED  no                     The deadline has passed.
//	INTERNAL           no                     The program has a mistake, such as a nested lock.
//	INTERNAL           yes          -1        The lease was lost, so the outcome is unknown.
//	INTERNAL           yes          -1        A shutdown has cut it short, so the outcome is unknown.
//	UNAVAILABLE        yes                    EndOnShutdown has ended its stream.
//	ABORTED            yes          -1        The client's own fencing token is stale.
//
// The first two have a RetryInfo. All but CANCELLED and DEADLINE_EXCEEDED carry an ErrorInfo with the domain
// "github.com/holdfast-go/holdfast" and one of the reasons CONTENDED,
// UNAVAILABLE, CLOSED, SHUTDOWN, INVALID, NESTED, UNSUPPORTED, LOST, FENCE_STALE and OTHER,
// so that a client can tell them from those of the handler. A call that a shutdown has cut
// short has the reason LOST, even if it held no lock. No message names a
// lock or its holder. The delay is what is left of the holder's lease, from
// 100 ms to 5 s, and up to a quarter more so that not all who were refused come
// back at once; it is 1 s to 2 s for UNAVAILABLE.
//
// The pushback of ABORTED is -1 unless the deadline leaves room for the delay and then as much
// again, up to 1 s. The client thus gets ABORTED instead of sleeping into DEADLINE_EXCEEDED.
// RetryInfo still has the delay. [StatusContext] maps errors for code outside the interceptors.
//
// # Errors of the handler
//
// A status that the handler chose keeps its code and details. The pushback -1 is added if its lease or that of a
// lock inside it was lost, and to an ABORTED or UNAVAILABLE that has no RetryInfo.
//
// These errors of a handler are replaced:
//
//   - After a lost lease, an error without a status becomes INTERNAL with pushback -1. So does the status CANCELLED,
//     which would say that the client had cancelled the call.
//   - An error without a status becomes the same if a lock that the handler took was lost, unreachable or closed; see
//     guard.Classify.
//   - fence.ErrStale becomes the same, or ABORTED if the client sent the refused token.
//   - Another service's answer that its call did not get a lock becomes the same too, because this call has run.
//   - fence.ErrMissing and guard.ErrNested become INTERNAL, unless they have a status.
//
// Any other error keeps the code that gRPC gives it, which is UNKNOWN for the guard.ErrHeld of a lock that the handler has
// taken itself. [StatusContext] has better codes.
//
// A message that would name a lock or its holder is replaced, also in methods without a rule, and also if the handler has
// copied the error's text into a status. If an error wraps both a status and the error of a lock, the client gets the
// message of that status. The interceptors outside get the whole error, with the status that the client will see.
//
// A RetryInfo counts as the handler's request for a retry, even if it comes with the status of another service. And an
// interceptor outside that turns an error into ABORTED or UNAVAILABLE invites a retry, unless it is inside [TrackUnary].
//
// To answer otherwise put an interceptor around this one. Its error matches, by
// errors.Is and errors.As, what the lock said. Its text names the lock, so log it and do not wrap it.
//
// # Order of interceptors
//
// From the outside in: recovery, tracing and metrics, [TrackUnary] and [TrackStream],
// authentication, the lock, a database transaction, the handler. Nobody unknown should be able to hold a lock. An
// interceptor inside the lock runs with the handler's context.
//
// # Waiting
//
// A call waits for at most 5 s, see [Rule.MaxWait], at most as long as the class
// says, and at most nine tenths of the time to its deadline, so that some is left
// for the handler. Without MaxWait it waits only half of the time to a deadline that an interceptor has set.
// A waiting call is one of its connection's concurrent streams.
//
// # Streams
//
// A stream whose lock is named by a message has its first message read before
// the handler starts; the handler then receives it as usual. So such a handler
// cannot speak first. [Metadata] needs no message.
//
// SendMsg and RecvMsg fail as soon as the client has left, even if the context ends later. Under
// guard.RunToCompletion(d) that is d later for any stream, also after [EndOnShutdown].
//
// When the lease is lost SendMsg and RecvMsg return, even if they wait for a client that neither
// reads nor writes. Their error matches guard.ErrLost and is the INTERNAL above. Its text names no lock, so the
// handler may wrap it or put it into a status. The text of context.Cause does name the lock. What SendMsg has
// accepted before may still go out, and so may the message that it was waiting to send, if the
// client reads before the handler has returned. Leave the message of such a call alone: the
// stream may still read it, or write to it. The same happens when guard.Guard.Shutdown runs out of time,
// whereas the response of a unary handler that finishes then is sent.
//
// # Calls without the lock
//
// Interceptors see what comes through the server. A grpc-gateway registered with
// RegisterXHandlerServer calls the service in process, without interceptors and so without the
// lock: register it with RegisterXHandlerFromEndpoint, or lock in the method itself.
//
// # Clients and gateways
//
// A client that ignores the pushback, such as the retry interceptor of go-grpc-middleware, must not go by the
// code. It may retry a status that has both a RetryInfo and the ErrorInfo above. A grpc-gateway in a binary of its own
// must import google.golang.org/genproto/googleapis/rpc/errdetails, or it answers every status that has details with 500.
package grpcguard
