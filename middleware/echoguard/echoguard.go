package echoguard

import (
	"time"

	"github.com/labstack/echo/v5"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/internal/adapter"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// New returns a middleware that runs the handlers after it while it holds the lock that key names. The parameters
// of the route are the path values of [httpguard.Int] and [httpguard.PathValue]. If the request does not get the
// lock, New answers it and returns nil. It returns the handlers' error unchanged, so that is answered after
// the release.
//
// The options, status codes and panics are those of [httpguard.New].
func New(locks *guard.Guard, key httpguard.Key, opts ...httpguard.Option) echo.MiddlewareFunc {
	return bind(adapter.Adapt(adapter.New, httpguard.New(locks, adapter.OnRoutes(key), opts...)))
}

// JSON returns a middleware that decodes the request's body into a T, and runs the handlers after it while it holds all the
// locks that names returns for it. They get the value from [httpguard.Body] with the request's context, or bind the body.
// JSON uses neither the router's JSONSerializer nor its Validator. An error of names means what that of a [Key] does, and
// names must not keep c.
//
// It returns errors as [New] does. The options, status codes and panics are those of [httpguard.JSON].
func JSON[T any](locks *guard.Guard, names func(c *echo.Context, body T) ([]guard.Name, error), opts ...httpguard.Option) echo.MiddlewareFunc {
	if names == nil {
		panic("echoguard: JSON: the function is nil")
	}
	namesOf := adapter.Names(func(c binding, body T) ([]guard.Name, error) { return names(c.Context, body) })
	return bind(adapter.Adapt(adapter.New, httpguard.JSON(locks, namesOf, opts...)))
}

// Idempotent returns a middleware that runs the handlers after it at most once for each caller and
// Idempotency-Key, and replays their response for keep. The options, status codes and panics are those of
// [httpguard.Idempotent].
//
// If the handlers return an error, Idempotent calls the router's HTTPErrorHandler and stores its answer. It then
// returns the error for the middlewares outside, which can log it but cannot change the answer. So translate
// errors in the HTTPErrorHandler, or in a middleware after Idempotent. echo calls the HTTPErrorHandler again, with
// a response that is committed and drops what is written to it.
//
// Repeats get 500 with the code "lost" if the HTTPErrorHandler writes nothing, or if the handlers return an error
// after they have begun a response with a status below 400. That excludes the http.ErrBodyNotAllowed of c.JSON(204, nil).
func Idempotent(locks *guard.Guard, caller httpguard.Key, keep time.Duration, opts ...httpguard.Option) echo.MiddlewareFunc {
	return bind(adapter.Adapt(adapter.Idempotent, httpguard.Idempotent(locks, adapter.OnRoutes(caller), keep, opts...)))
}

// Track returns a middleware that makes a shutdown of locks wait for each request, as [httpguard.Track] does.
// Install it with Use, after tracing, the logger and compression.
//
// If a middleware of this package breaks a response off, Track returns an error that matches
// [net/http.ErrAbortHandler], so that the logger sees the request. It lets that panic pass only if it cannot end the
// response in another way, as with an httptest.ResponseRecorder.
//
// Over HTTP/1.1 as over HTTP/1.0, Track hijacks and closes the connection of such a response. A Flush in a middleware
// outside then panics, and http.Server.Shutdown does not wait for what those middlewares still do.
func Track(locks *guard.Guard, opts ...httpguard.Option) echo.MiddlewareFunc {
	return bind(adapter.Adapt(adapter.Track, httpguard.Track(locks, opts...)))
}

// Key returns a key that reads the echo.Context, for example the user whom the authentication has left there. The
// rules of [httpguard.Key] apply to f, so it must not bind the body, and its error gives 400 even if it is an
// echo.HTTPError. It must not keep c.
//
// The key works with the middlewares of this package, also inside [httpguard.Join]. With others it returns
// an error that matches guard.ErrInvalid. Key panics if f is nil.
func Key(f func(c *echo.Context) (parts []string, err error)) httpguard.Key {
	if f == nil {
		panic("echoguard: Key: the function is nil")
	}
	return adapter.Key("echoguard", func(c binding) ([]string, error) { return f(c.Context) })
}
