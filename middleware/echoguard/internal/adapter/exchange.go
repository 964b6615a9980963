package adapter

import (
	"context"
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// exchange is the passage of one request through one middleware.
type exchange struct {
	kind      Kind
	echo      Context
	outermost *exchange // It is that of the request's first middleware of this module, which may be this one.

	original *http.Request   // It is the request as the middleware found it.
	request  *http.Request   // It is the copy that httpguard gets.
	ctx      context.Context // It is the context that the handlers got.
	ended    context.Context // It is a context that the handlers have ended and left in the request, or nil.

	header  http.Header         // All writers of the response share it.
	outer   Response            // The middlewares outside use it.
	beneath http.ResponseWriter // It was the writer of outer when the middleware began.
	inner   Response            // The handlers use it. It is zero if they have not run, or the key has skipped them.
	lent    http.ResponseWriter // The handlers have found it in the Context. It is inner, or leads to that.
	left    http.ResponseWriter // The handlers have left it in the Context.
	handler handlerWriter
	client  clientWriter
	notes   httpadapter.Notes

	err      error // The middleware returns it. It is the handlers' error, or echo's 404.
	unrouted bool  // The request has no route and no key, so the handlers must not run.
	returned bool  // The handlers have returned without a panic.
	answered bool  // Idempotent has answered err.
	served   bool  // httpguard has returned without a panic.

	// Only the outermost exchange has these.
	settled bool  // A middleware has answered in the handlers' place.
	cut     error // A middleware has broken the response off, see noteCut.
}

type exchangeKey struct{}

func exchangeOf(r *http.Request) *exchange {
	x, _ := r.Context().Value(exchangeKey{}).(*exchange)
	return x
}

func newExchange(kind Kind, c Context) *exchange {
	r := c.Request()
	x := &exchange{kind: kind, echo: c, original: r, header: c.Writer().Header(), outer: c.CurrentResponse()}
	x.client = clientWriter{outside: c.Writer(), exchange: x}
	x.outermost, x.beneath = x, *x.outer.Writer
	if around := exchangeOf(r); around != nil && httpadapter.SameResponse(x.header, around.header) { // A sub-request has another.
		x.outermost = around.outermost
	}
	x.request = r.WithContext(context.WithValue(r.Context(), exchangeKey{}, x))
	x.request.Pattern = c.Path() // It names the route in errors.
	c.CopyParams(x.request)
	x.watchBodyLimit()
	return x
}

// runChain runs the handlers with the writer and the request that httpguard has made for them.
func (x *exchange) runChain(w http.ResponseWriter, r *http.Request) {
	if x.unrouted {
		x.err = x.echo.NotFound()
		return
	}
	r.Pattern = x.original.Pattern
	x.ctx = r.Context()
	x.echo.SetRequest(r)
	defer x.restoreRequest(r)
	if skipped := w == http.ResponseWriter(&x.client); skipped {
		x.err = x.echo.Next()
		return
	}
	x.lendResponse(w)
	defer x.restoreWriter()
	x.err = x.echo.Next()
	x.noteOutcome()
	x.returned = true
}

// finish must be deferred. It leaves the Context as the middlewares outside would find it without this one. err
// points to what the middleware returns.
func (x *exchange) finish(err *error) {
	x.takeRequestBack()
	if x.returned && !x.served {
		x.noteCut()
	}
	if x.inner.Self != nil {
		x.takeResponseBack()
	}
	if x.kind == Track && x.cut != nil && !x.served {
		x.absorbAbort(recover())
		*err = x.cut
	}
}
