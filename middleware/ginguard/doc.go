// Package ginguard runs handlers of gin under a distributed lock, or once for each Idempotency-Key.
//
//	router.POST("/orders/:id/pay", ginguard.New(locks.Class("order"), httpguard.Int("id")), pay)
//
// Pass c.Request.Context() to the work. c itself is cancelled and has the fencing token only if the engine has ContextWithFallback. The
// middlewares take the keys and options of [httpguard], and follow its [rules]. The [manual] has a whole service.
//
// # Order of middlewares
//
// From the outside in, the order is tracing and the logger, [Track], compression, the recovery, the middleware that answers for c.Errors,
// authentication, [Idempotent], [New] or [JSON], and a database transaction.
//
// If you use gin-contrib/timeout, put it between Track and New. When it fires, it has a data race with these middlewares, which change the
// gin.Context.
//
// If a cancelled handler writes nothing, the client gets 500 or 499, even after c.Error or a successful c.Status. Outer middlewares cannot
// change that, so put one that answers 504 after New.
//
// # Differences
//
// Besides the differences in httpguard's rules, gin has these:
//
//   - New passes on only the first 64 KiB of a response to HEAD, so the logger counts fewer bytes.
//   - Behind gzip, the logger shows the status that was sent, instead of a later one or the -1 of an event. A stream's compressed size can
//     differ, and a late status does not spoil the body.
//   - A response also breaks off behind gzip and the recovery. Behind a wrapper of c.Writer that hides the connection, that needs Track.
//   - [gin.Engine.HandleContext] writes past all middlewares, so its response does not wait for the release. It breaks off only if the
//     client has not received all of it.
//
// [rules]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/gin.md
package ginguard
