// Package grpcguard runs gRPC methods under a distributed lock, on the server. Calls with the same key run one after the other, across
// all processes that share the store.
//
//	orders := locks.Class("order") // locks is a *guard.Guard.
//	rules, err := grpcguard.New(grpcguard.Field("/shop.v1.Orders/Pay", orders, "order.id"))
//	server := grpc.NewServer(rules.ServerOptions()...)
//	shop.RegisterOrdersServer(server, impl)
//	err = rules.Check(server)
//
// The lock is held until the handler returns, for a stream too. Methods without a rule take no lock. Pass the handler's context to the
// work: it carries the fencing token, and is cancelled if the lock is lost.
//
//   - [Field], [Metadata] and [Method] name the lock of a method, and [MethodAll] names several.
//   - [Rule.MaxWait] limits the wait for the lock, which is 5 s by default. The call then gets ABORTED.
//   - [TrackUnary] and [TrackStream] let running calls finish when the program shuts down, and [EndOnShutdown] ends endless streams.
//   - [StatusContext] maps the error of a lock that a handler has taken itself.
//
// From the outside in, chain the interceptors in this order: recovery, tracing and metrics, TrackUnary or TrackStream, authentication,
// the lock, and a database transaction. [Rules.ServerOptions] puts the lock inside the interceptors of earlier options.
//
// The [manual] has a guide, and [rules.md] has all statuses and the exact rules for errors and streams.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/http-grpc.md#grpc
// [rules.md]: https://github.com/holdfast-go/holdfast/blob/main/middleware/grpcguard/rules.md
package grpcguard
