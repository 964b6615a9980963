// Package echo4guard runs handlers of echo 4 under a distributed lock, or once for each Idempotency-Key.
//
//	router := echo.New()
//	router.Use(middleware.RequestLogger(), middleware.Gzip(), echo4guard.Track(locks), middleware.Recover())
//	router.POST("/orders/:id/pay", pay, echo4guard.New(locks.Class("order"), httpguard.Int("id")))
//
// It behaves as package [github.com/holdfast-go/holdfast/middleware/echoguard] does for echo 5, whose comments have
// the order of middlewares and the rules for errors. echo 4 has three traps of its own:
//
//   - Use middleware.ContextTimeout. The deprecated middleware.Timeout returns while its handler runs on, so a lock
//     outside it is released too early, and it has a data race with these middlewares when it fires.
//   - Put middleware.Recover before Idempotent. It returns no error, so Idempotent would store half a response.
//   - Do not install these middlewares with Pre. The router would miss what a later Rewrite or MethodOverride changes.
package echo4guard

import (
	"time"

	"github.com/labstack/echo/v4"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/internal/adapter"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// New returns a middleware that runs the handlers after it while it holds the lock that key names.
// See [github.com/holdfast-go/holdfast/middleware/echoguard.New].
func New(locks *guard.Guard, key httpguard.Key, opts ...httpguard.Option) echo.MiddlewareFunc {
	return bind(adapter.Adapt(adapter.New, httpguard.New(locks, adapter.OnRoutes(key), opts...)))
}

// JSON returns a middleware that decodes the request's body into a T, and runs the handlers after it while it holds all the
// locks that names returns for it. See [github.com/holdfast-go/holdfast/middleware/echoguard.JSON].
func JSON[T any](locks *guard.Guard, names func(c echo.Context, body T) ([]guard.Name, error), opts ...httpguard.Option) echo.MiddlewareFunc {
	if names == nil {
		panic("echo4guard: JSON: the function is nil")
	}
	namesOf := adapter.Names(func(c binding, body T) ([]guard.Name, error) { return names(c.Context, body) })
	return bind(adapter.Adapt(adapter.New, httpguard.JSON(locks, namesOf, opts...)))
}

// Idempotent returns a middleware that runs the handlers after it at most once for each caller and
// Idempotency-Key, and replays their response for keep. It answers their errors itself.
// See [github.com/holdfast-go/holdfast/middleware/echoguard.Idempotent].
func Idempotent(locks *guard.Guard, caller httpguard.Key, keep time.Duration, opts ...httpguard.Option) echo.MiddlewareFunc {
	return bind(adapter.Adapt(adapter.Idempotent, httpguard.Idempotent(locks, adapter.OnRoutes(caller), keep, opts...)))
}

// Track returns a middleware that makes a shutdown of locks wait for each request.
// See [github.com/holdfast-go/holdfast/middleware/echoguard.Track].
func Track(locks *guard.Guard, opts ...httpguard.Option) echo.MiddlewareFunc {
	return bind(adapter.Adapt(adapter.Track, httpguard.Track(locks, opts...)))
}

// Key returns a key that reads the echo.Context, which may be of the program's own type.
// See [github.com/holdfast-go/holdfast/middleware/echoguard.Key].
func Key(f func(c echo.Context) (parts []string, err error)) httpguard.Key {
	if f == nil {
		panic("echo4guard: Key: the function is nil")
	}
	return adapter.Key("echo4guard", func(c binding) ([]string, error) { return f(c.Context) })
}
