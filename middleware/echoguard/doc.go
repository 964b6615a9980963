// Package echoguard runs handlers of echo 5 under a distributed lock, or once for each Idempotency-Key. Its package echo4guard does the
// same for echo 4.
//
//	router.POST("/orders/:id/pay", pay, echoguard.New(locks.Class("order"), httpguard.Int("id")))
//
// Pass c.Request().Context() to the work. The middlewares take the keys and options of [httpguard], and follow its [rules]. The [manual]
// has a whole service.
//
// # Order of middlewares
//
// From the outside in, the order is tracing and the logger, Gzip, [Track], Recover, ContextTimeout, authentication, [Idempotent], [New] or
// [JSON], and a database transaction. These setups can hide that a handler was cut short:
//
//   - Gzip inside Track delays the status.
//   - echo.WrapMiddleware inside New or Idempotent makes an implicit 200 look like the handler's choice.
//   - A middleware inside them sets a deadline and does not leave it in the request.
//
// On a group, New and Idempotent also run for unknown paths, which get 404 if they lack a parameter of the key.
//
// # Errors
//
// New and Track leave a handler's error to echo, also at a deadline. After a lost lock or a shutdown's cancellation, the client gets 500
// "lost" instead, and the error is returned for the logger. New and Idempotent do the same if an error follows a successful response,
// unless a stream has begun. Report such a late failure as an error, because echo hides a second status, except that of c.JSON in echo 4.
//
// The middlewares' own answers bypass the HTTPErrorHandler. That includes the 413 for a body that exceeds a BodyLimit while they read it.
//
// Let your HTTPErrorHandler return early for a committed response, as echo's default does. Otherwise it logs twice. It can also add a
// second body if a wrapper outside Gzip, or in echo 4 any wrapper, restores its writer.
//
// # Differences
//
// Besides the differences in httpguard's rules, echo has these:
//
//   - Idempotent's answer to an error passes through outer wrappers, such as Gzip, and the logger knows its size.
//   - The Before and After hooks of an outer middleware run after those of the handlers. A Before hook must change the status in the
//     Response on which it was registered.
//   - If a handler answers twice behind a Gzip with MinLength, the first status counts.
//   - With AutoHandleHEAD and a wrapper outside Track, the logger shows the size 0 for HEAD.
//   - What a handler writes to the writer under its Response passes through outer hooks and wrappers.
//   - echo 4 takes a 1xx, such as one that Proxy forwards, for the final status. The client gets 200, but repeats under Idempotent get 500.
//
// [rules]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/echo.md
package echoguard
