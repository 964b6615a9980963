// Package adapter runs the middlewares of httpguard in either version of echo. It imports neither, so that
// a program links only the one that it uses.
//
// The handlers get a Response of their own, which writes through a handlerWriter into httpguard. What httpguard
// sends goes through a clientWriter into the writer that the middleware found. So each side has the status, the
// size and the hooks of the response that it sees, even while httpguard holds that back or replaces it.
package adapter

import "net/http"

// Context is echo's context of one request, together with the handlers after the middleware.
type Context interface {
	Request() *http.Request
	SetRequest(r *http.Request)
	Path() string

	// CopyParams makes the parameters of the route the path values of r.
	CopyParams(r *http.Request)

	// Writer and SetWriter are echo's Response and SetResponse.
	Writer() http.ResponseWriter
	SetWriter(w http.ResponseWriter)

	// CurrentResponse returns the Response that Writer is or wraps.
	CurrentResponse() Response

	// NewResponse returns a Response that writes to w.
	NewResponse(w http.ResponseWriter) Response

	// Unrouted reports whether the request has no route, or only the one that a group has for unknown paths.
	// It may be slow.
	Unrouted() bool

	// NotFound returns echo's error for such a request.
	NotFound() error

	// ExceedsBodyLimit reports whether err is that of echo's BodyLimit.
	ExceedsBodyLimit(err error) bool

	// Next runs the handlers.
	Next() error

	// Error calls the router's HTTPErrorHandler.
	Error(err error)
}

// Response is an *echo.Response, with pointers to the fields that both versions have.
type Response struct {
	Self      responseMethods
	Writer    *http.ResponseWriter
	Status    *int
	Size      *int64
	Committed *bool
}

type responseMethods interface {
	http.ResponseWriter
	http.Flusher
	http.Hijacker
	Before(hook func())
	After(hook func())
}

// copyState takes the status, the size and whether the response is committed from another.
func (r Response) copyState(from Response) {
	*r.Status, *r.Size, *r.Committed = *from.Status, *from.Size, *from.Committed
}

// Kind says which middleware of httpguard is adapted.
type Kind int

// These are the kinds.
const (
	New Kind = iota // It stands for JSON too.
	Idempotent
	Track
)

// Adapt builds the route of middleware once, because echo 4 applies a middleware again for each request. The
// function that it returns serves one request.
func Adapt(kind Kind, middleware func(http.Handler) http.Handler) func(Context) error {
	route := middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		exchangeOf(r).runChain(w, r)
	}))
	return func(c Context) (err error) {
		x := newExchange(kind, c)
		defer x.finish(&err)
		route.ServeHTTP(&x.client, x.request)
		x.served = true
		return x.err
	}
}
