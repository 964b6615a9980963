// Package echoguard runs handlers of echo 5 under a distributed lock, or once for each Idempotency-Key. Package
// [github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard] does the same for echo 4. They form a module of
// their own, so that other programs do not get echo.
//
//	router := echo.New()
//	router.Use(middleware.RequestLogger(), middleware.Gzip(), echoguard.Track(locks), middleware.Recover())
//	orders := locks.Class("order")
//	router.POST("/orders/:id/pay", pay, echoguard.New(orders, httpguard.Int("id")))
//
// [New], [Idempotent] and [Track] take the keys and options of package [httpguard], whose comment has the status
// codes and the rules for waiting, request bodies and unfinished responses. [Key] makes a key that reads the
// echo.Context. [JSON] is New for the ids in a request's body, and holds several locks.
//
// Pass c.Request().Context() to the work: it ends if the lock is lost, and has the fencing token.
//
// # Order of middlewares
//
// From the outside in: tracing and the logger, Gzip, Track, Recover, ContextTimeout, authentication, Idempotent, New,
// a database transaction, the handler. Other orders can hide that a shutdown or a deadline has cut a handler short:
//
//   - Gzip inside Track delays the status.
//   - echo.WrapMiddleware inside New or Idempotent makes an implicit 200 look like the handler's choice.
//   - A deadline that is set inside them counts only if its middleware leaves it in the request, as ContextTimeout does.
//
// On a group, New and Idempotent also run for unknown paths. Such a request gets 404 if it lacks a parameter of the key.
//
// # Errors
//
// New and Track return a handler's error, and echo answers it as it does without them, also at a deadline. Only
// [Idempotent] answers an error itself, because it has to store the answer.
//
// If the lock was lost or a shutdown has cancelled the handler, the client gets httpguard's 500 with the code "lost"
// instead. New and Idempotent give the same answer if the error follows a successful response, unless the client has
// begun to receive a stream. The error is still returned, for the logger. Report such a late failure as an error,
// because echo hides a second status, except for that of c.JSON in echo 4.
//
// The middlewares' own answers, such as 409, are not errors and do not pass through the HTTPErrorHandler. That includes
// the 413 for a body that exceeds a BodyLimit while they read it. Use [httpguard.Respond] to change them.
//
// If an error is returned after one of these middlewares has answered, whatever the HTTPErrorHandler writes is dropped.
// Let it return early for a committed response all the same, as echo's default does. Otherwise it logs twice, and it
// can add a second body if a wrapper outside Gzip, or in echo 4 any wrapper of your own, puts its writer back.
//
// # Differences
//
// A request that meets no fault gets the same status, headers and body as without these middlewares, and echo's
// logger sees the same. These are the exceptions:
//
//   - Idempotent refuses a request whose body exceeds 1 MiB, or the limit of [httpguard.ReadAhead].
//   - Idempotent buffers up to 64 KiB even after Flush, and its connection cannot be hijacked.
//   - Idempotent discards what a handler has written before a panic that reaches it, and answers 500 in place of
//     a body that is shorter than its Content-Length.
//   - Idempotent answers an error before the middlewares outside it have returned. They cannot translate it, the
//     answer passes through their wrappers, such as Gzip, and the logger knows its size.
//   - The Before and After hooks of a middleware outside run when the response is sent, which is after those of
//     the handlers. A Before hook that changes the status must do so in the Response on which it was registered.
//   - If a handler answers twice behind a Gzip with MinLength, the first status counts and not the last.
//   - With AutoHandleHEAD and a wrapper outside Track, the logger shows the size 0 for a HEAD request.
//   - What a handler writes to the writer under its Response passes through the hooks and wrappers outside.
//   - In echo 4, and in echo 5 before 5.4.7, a Response takes a 1xx for the final status, for example one that Proxy
//     forwards. The client then gets 200 as without these middlewares, but repeats under Idempotent get 500.
package echoguard
