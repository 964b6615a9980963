package ginguard

import (
	"fmt"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/gin-gonic/gin/binding"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// New returns a middleware that runs the handlers after it while it holds the lock that key names. The parameters
// of the route are the path values of [httpguard.Int] and [httpguard.PathValue]. If the request does not get the
// lock, New answers it and aborts the chain.
//
// The options, status codes and panics are those of [httpguard.New].
func New(locks *guard.Guard, key httpguard.Key, opts ...httpguard.Option) gin.HandlerFunc {
	return adapt(httpguard.New(locks, key, opts...))
}

// JSON returns a middleware that decodes the request's body into a T, and runs the handlers after it while it holds all the
// locks that names returns for it. They get the value from [httpguard.Body] with the request's context, or bind the body
// with ShouldBindJSON. JSON does not run gin's validator. names must not keep c.
//
// In a GET, and for a type such as application/merge-patch+json, gin's ShouldBind would read the query and not the body. The
// ids there are not those that JSON has locked, so ShouldBind then returns the error "multipart handled by MultipartReader".
//
// The options, status codes and panics are those of [httpguard.JSON].
func JSON[T any](locks *guard.Guard, names func(c *gin.Context, body T) ([]guard.Name, error), opts ...httpguard.Option) gin.HandlerFunc {
	if names == nil {
		panic("ginguard: JSON: the function is nil")
	}
	namesOf := func(r *http.Request, body T) ([]guard.Name, error) {
		c := exchangeOf(r).gin
		defer lendRequest(c, r)()
		all, err := names(c, body)
		bindsForm := binding.Default(r.Method, c.ContentType()) != binding.JSON
		if err == nil && bindsForm {
			forbidFormBinding(r)
		}
		return all, err
	}
	return adapt(httpguard.JSON(locks, namesOf, opts...))
}

// forbidFormBinding makes gin's binding of forms fail for r, and leaves r.FormValue working. That binding calls
// ParseMultipartForm, which refuses any request after a call of MultipartReader.
func forbidFormBinding(r *http.Request) {
	_ = r.ParseForm()          // FormValue ignores this error too.
	_, _ = r.MultipartReader() // It returns ErrNotMultipart, and does not touch the body.
}

// Idempotent returns a middleware that runs the handlers after it at most once for each caller and
// Idempotency-Key, and replays their response for keep. The options, status codes and panics are those of
// [httpguard.Idempotent].
//
// It stores only what the handlers after it have written. If a handler calls c.Error and writes nothing, the first
// request gets the answer of the middleware outside that handles errors. Repeats get 500 with the code "lost", or
// the handler's own status if it has set one of 400 or above. To replay the whole answer, put that middleware
// after Idempotent too.
//
// Repeats also get the 500 if a handler calls [gin.Engine.HandleContext], or fails after a successful response has
// begun. It has failed if it then sets a status of 400 or above, or calls c.Error. The exception is an error
// for the log: one that follows an answer with an explicit status, and does not abort the chain.
//
// Idempotent knows of a failure only by its status or by c.Error. If a handler passes its result
// to a middleware outside in another way, such as c.Set, repeats get an empty 200.
func Idempotent(locks *guard.Guard, caller httpguard.Key, keep time.Duration, opts ...httpguard.Option) gin.HandlerFunc {
	return adapt(httpguard.Idempotent(locks, caller, keep, opts...))
}

// Track returns a middleware that makes a shutdown of locks wait for each request, as [httpguard.Track] does.
// Put it before compression and the recovery, and after tracing and the logger.
//
// If a response breaks off, those outer middlewares find [http.ErrAbortHandler] in c.Errors. Track lets that panic
// pass only if it cannot end the response in another way, as with an httptest.ResponseRecorder.
func Track(locks *guard.Guard, opts ...httpguard.Option) gin.HandlerFunc {
	track := adapt(httpguard.Track(locks, opts...))
	return func(c *gin.Context) {
		defer absorbAbort(c, c.Writer)
		track(c)
	}
}

// Key returns a key that reads the gin.Context, for example the user whom the authentication has left there. The
// rules of [httpguard.Key] apply to f, so it must not bind the body. It must not keep c either.
//
// The key works with the middlewares of this package, also inside [httpguard.Join]. With others it returns
// an error that matches guard.ErrInvalid. Key panics if f is nil.
func Key(f func(c *gin.Context) (parts []string, err error)) httpguard.Key {
	if f == nil {
		panic("ginguard: Key: the function is nil")
	}
	return func(r *http.Request) ([]string, error) {
		x := exchangeOf(r)
		if x == nil {
			return nil, fmt.Errorf("ginguard: a Key needs a middleware of this package: %w", guard.ErrInvalid)
		}
		defer lendRequest(x.gin, r)()
		return f(x.gin)
	}
}

// lendRequest makes r the request of c for a function of the program. If that parses the form, Idempotent and the handlers
// must find it.
func lendRequest(c *gin.Context, r *http.Request) (restore func()) {
	found := c.Request
	c.Request = r
	return func() { c.Request = found }
}

// adapt builds the route of middleware once. Each request brings the rest of gin's chain in its context.
func adapt(middleware func(http.Handler) http.Handler) gin.HandlerFunc {
	route := middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		exchangeOf(r).runChain(w, r)
	}))
	return func(c *gin.Context) {
		x := newExchange(c)
		defer x.finish()
		route.ServeHTTP(&x.client, x.request)
	}
}
