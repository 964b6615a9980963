// Package ginguard runs handlers of gin under a distributed lock, or once for each Idempotency-Key. It is a module of
// its own, so that other programs do not get gin.
//
//	router := gin.New()
//	router.Use(gin.Logger(), ginguard.Track(locks), gzip.Gzip(gzip.DefaultCompression), gin.Recovery(), answerErrors)
//	orders := locks.Class("order")
//	router.POST("/orders/:id/pay", ginguard.New(orders, httpguard.Int("id")), pay)
//
// [New], [Idempotent] and [Track] take the keys and options of package [httpguard], whose comment has the status
// codes and the rules for waiting, request bodies and unfinished responses. [Key] makes a key that reads the
// gin.Context. [JSON] is New for the ids in a request's body, and holds several locks.
//
// Pass c.Request.Context() to the work, or set the engine's ContextWithFallback. Otherwise c is not cancelled when
// the lock is lost, and has no fencing token.
//
// # Order of middlewares
//
// From the outside in: tracing and the logger, Track, compression, the recovery, the middleware that answers for
// c.Errors, authentication, Idempotent, New, a database transaction, the handler. gin-contrib/gzip sends the status
// when it returns, so a recovery or an error middleware outside it could only answer with 200.
//
// Limit a request's time with a middleware that calls [context.WithTimeout]. One that runs the handlers on another
// goroutine and buffers their response, as gin-contrib/timeout does, can hide that they were cut short. If you
// use it, put it after Track and before New, whose lock is held only until the handlers after it have returned.
// When gin-contrib/timeout fires, it also has a data race with these middlewares, which change the gin.Context.
//
// # Differences
//
// A request that meets no fault gets the same status, headers and body as without these middlewares, and gin's
// logger sees the same. These are the exceptions:
//
//   - Idempotent refuses a request whose body exceeds 1 MiB, or the limit of [httpguard.ReadAhead].
//   - Idempotent buffers up to 64 KiB even after Flush, and its connection cannot be hijacked.
//   - Idempotent discards what a handler has written before a panic that reaches it, and answers 500 in place of
//     a body that is shorter than its Content-Length.
//   - A panic with [net/http.ErrAbortHandler] breaks the response off. gin's recovery alone would complete it.
//   - New passes on only the first 64 KiB of the body of a HEAD request, so the logger counts fewer bytes.
//   - Behind gzip, the logger shows the status that was sent where it would show a later one, or -1 for an event.
//     The compressed size of a stream can differ too, and such a late status does not spoil the compressed body.
//
// A status of 400 or above that follows a successful response counts as a fault. New and Idempotent then answer 500 with
// the code "lost", unless the client has begun to receive a stream.
//
// The end of the handler's context is a fault too. A handler under New or Idempotent may then return without
// writing, with or without c.Error or an earlier successful c.Status. The answer is httpguard's 500 or 499.
// If you have a middleware that answers 504 for such a handler, put it after New. Whenever httpguard has answered in
// a handler's place, whatever the middlewares outside write is dropped.
//
// # Responses that break off
//
// A response that has begun breaks off if its lock is lost or a shutdown cuts it short, also behind gzip and the
// recovery. New and Idempotent need Track for that only behind a wrapper of c.Writer that hides the connection. A
// wrapper does not hide it if it has Unwrap, or if it embeds gin.ResponseWriter and shares its header.
//
// [gin.Engine.HandleContext] writes past all middlewares, so its response is not held back until the lock is released.
// It breaks off only if the client has not received all of it.
package ginguard
