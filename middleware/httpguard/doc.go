// Package httpguard runs HTTP handlers under a distributed lock, one route at a
// time.
//
//	orders := locks.Class("order")
//	lock := httpguard.New(orders, httpguard.Int("id"))
//	mux.Handle("POST /orders/{id}/pay", lock(pay))
//
// Requests with the same key run one after the other, over all processes that
// share the store. The handler's request context ends, with a cause matching
// guard.ErrLost, when the lease is lost, and carries the fencing token (package
// fence). Requests on other routes and with other keys are not affected.
//
// To run a repeated request only once and replay its response, use [Idempotent]. To let requests
// finish in a deploy, use [Track]. The rest of this comment describes [New], unless it names them.
//
// # Status codes
//
// Each code says whether the handler ran, so that a client knows what sending
// the request again would mean:
//
//	409  it did not run: the lock is held by another        Retry-After
//	503  it did not run: the store was not reached,
//	     or this server is shutting down                    Retry-After
//	400  it did not run: the request has no usable key, or only part of its body
//	408  it did not run: the body took longer than the server's ReadTimeout
//	413  it did not run: the body is larger than an outer middleware allows
//	412  it ran: the client's fencing token is stale
//	500  it ran and the lease was lost: the outcome is unknown
//	500  it ran and left its response unfinished: the outcome is unknown
//	500  it did not run: a mistake in the program, such as a nested lock
//	500  it ran, and used [Error] for another lock that was taken, or a deadline
//	499  the client has left before the handler ran or answered, no body
//
// Bodies are application/problem+json (RFC 9457), and never name the lock or its holder. Their "code" is
// contended for a 409, and unavailable or closed for a 503. A 500 has lost or fence_stale if the outcome is
// unknown, and nested, unsupported or invalid for a mistake in the program. All remaining errors that a handler
// passes to [Error] get the code "lost" if the request's own lease was lost, and the code "other" if not. The lease of
// an idempotency key does not count, since its loss does not cancel the handler. [Respond] replaces all of it.
//
// Retry-After is what is left of the holder's lease, but at most 5 s, or 1 s for a 503. Up to a second is added
// at random. The 503 of an http.TimeoutHandler has neither that header nor a code, and its handler may have run.
//
// 499 is for access logs. If a shutdown cancels requests, cancel them with a
// cause, as [signal.NotifyContext] does: without one they look like those of
// clients that have left.
//
// # Unfinished responses
//
// A handler returns no error, and net/http takes whatever it has written for a whole response. [New],
// [Idempotent] and [Track] therefore check the response when the handler returns. It is unfinished in
// three cases:
//
//  1. The handler wrote nothing or less than its Content-Length, and guard.Cause is not nil: its context has
//     ended, or a lock that it took was lost or unreachable. For Idempotent a short body alone is enough.
//  2. The Guard has cancelled the handler, because of a shutdown or a lost lock, and the status is a 2xx.
//     Such a response stands only if it is provably complete, or if its WriteHeader came after the
//     cancellation.
//  3. The context has ended for another reason, such as a deadline, after the handler began its body
//     without WriteHeader. Such a response stands only if it is provably complete.
//
// A response is provably complete if it has reached its Content-Length, or can have no body: 204, 205 and
// the answer to HEAD. In place of an unfinished response the client gets the 500 with the code "lost", which
// means that the outcome is unknown. If the response has been passed on in part, it breaks off instead.
//
// Every other response is kept, unless the lease of New was lost. So a handler that finishes its work in spite
// of a shutdown calls WriteHeader afterwards, and a stream that is meant to end at its deadline calls it first.
// A handler that gives up in a way that these cases do not cover has to panic with [http.ErrAbortHandler]. After
// any panic of a handler that the Guard has cancelled, what it has written is discarded or breaks off.
//
// Track differs in three ways. It leaves a response alone whose context was not ended by the Guard, but by a
// deadline or the client. It buffers nothing before the cancellation, so a response that began earlier can
// only break off. And after the cancellation it also replaces an empty 200 that neither New nor Idempotent
// has kept, and an empty 503, because routers and [http.TimeoutHandler] write those in a handler's place.
//
// The middlewares cannot tell a handler's WriteHeader from that of a wrapper between them and the handler. They
// miss a cut if the whole body was buffered until after the cancellation, by that wrapper or by the handler, and
// the wrapper then calls WriteHeader. So put compression outside New and Idempotent, or outside Track for a route
// without them. The routers of gin and echo are such wrappers too, so use ginguard or echoguard, also for Track.
//
// A response breaks off by a panic with ErrAbortHandler and an expired write deadline. The client misses both only
// if a recovery outside swallows the panic and a wrapper hides the connection. A wrapper does not hide it if it has
// Unwrap, or if it embeds the ResponseWriter and shares its header.
//
// # Lost leases
//
// A response is sent once the lock was released, so that a client never takes a lost
// lease for a success: it gets the 500 instead. Of a response of more than 64 KiB, and
// of one that the handler flushes, only the end is buffered. If its lease is lost it
// is aborted with [http.ErrAbortHandler], and the client sees it break off: over
// HTTP/1.0 only if there is a Content-Length, and not at all if a recovery outside
// swallows the abort and a TimeoutHandler lies between. A status of 500 and above is
// left alone, it promises nothing.
//
// With guard.Keep and guard.ReleaseWithin(0) the response is sent before the release. Then only a
// loss that was noticed while the handler ran is told.
//
// The release takes a round trip, and at most the guard's ReleaseWithin if the store
// does not answer: choose a WriteTimeout that leaves room for it.
//
// # Differences
//
// A request that meets no fault gets the same status, headers and body as without these middlewares, also behind
// compression and a recovery. [Idempotent] has the exceptions that its comment lists, and discards what a handler
// has written before a panic. Under New and Idempotent, a panic with ErrAbortHandler breaks the response off even if
// a recovery swallows it, and a logger outside sees nothing of what was buffered.
//
// # Order of middlewares
//
// From the outside in: recovery, tracing and metrics, [Track], authentication,
// [http.TimeoutHandler], the lock, the handler. Packages ginguard and echoguard have their own orders.
//
//   - Inside TimeoutHandler, which returns at its limit while the handler goes
//     on. A lock around it would be released with the handler still at work. A
//     TimeoutHandler between lock and handler does the same.
//   - Inside authentication: unknown callers must not be able to hold a lock.
//   - On the route, not around the router: path values exist only there.
//   - Around the real handler, because the lock ends when the wrapped handler returns. Fiber's
//     adaptor.HTTPMiddleware wraps only a placeholder, and the middleware logs that mistake once. The manual
//     has a recipe for Fiber.
//
// # Request bodies
//
// A body of up to 64 KiB is read into memory before the request waits for the lock;
// [ReadAhead] changes the limit. The handler reads all others itself, under the
// lock: larger ones, those of unknown length over HTTP/2, and over HTTP/1.1 those
// of clients that sent "Expect: 100-continue". For them:
//
//   - The wait counts for the server's ReadTimeout. It ends when half of that is over, so that the handler
//     can still read the body. Over HTTP/2 that applies only to a body that exceeds the window of its stream.
//   - Over HTTP/2 the bodies that wait can fill the window of their connection, so that a holder on that connection
//     cannot read its own. Set an [http.HTTP2Config] in which MaxConcurrentStreams times
//     MaxReceiveBufferPerStream is less than MaxReceiveBufferPerConnection, or raise ReadAhead if their length is known.
//   - A client that sends slowly holds the lock for as long.
//   - Over HTTP/1.1 the server does not notice a client that leaves during the
//     wait, and the handler runs for nobody.
//
// # Waiting
//
// A request waits for at most [MaxWait], which is 5 s by default. A guard.Wait can only shorten that.
// The lock is held until the handler
// returns, even if it hijacked the connection. So a client that reads a large
// response slowly keeps others waiting, at most for the server's WriteTimeout.
package httpguard
