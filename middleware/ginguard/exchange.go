package ginguard

import (
	"cmp"
	"context"
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// exchange is the passage of one request through one middleware. The handlers' response passes through the
// slot and the handlerWriter into httpguard, and from there through the clientWriter into gin's writer.
type exchange struct {
	gin      *gin.Context
	outer    *exchange       // It is that of the next middleware of this package further out, or nil.
	original *http.Request   // It is the request as the middleware found it.
	request  *http.Request   // It is the copy that httpguard gets.
	ctx      context.Context // It is the context that the handlers got, or nil if they have not run.

	slot    slot
	handler handlerWriter
	client  clientWriter
	notes   httpadapter.Notes

	progress progress
	returned bool // The handlers have returned or panicked.
}

type exchangeKey struct{}

func exchangeOf(r *http.Request) *exchange {
	x, _ := r.Context().Value(exchangeKey{}).(*exchange)
	return x
}

func newExchange(c *gin.Context) *exchange {
	x := &exchange{gin: c, original: c.Request}
	x.client = clientWriter{ResponseWriter: c.Writer, exchange: x}
	if outer := exchangeOf(c.Request); outer != nil && outer.gin == c { // A sub-request has another gin.Context.
		x.outer = outer
	}
	x.request = c.Request.WithContext(context.WithValue(c.Request.Context(), exchangeKey{}, x))
	x.request.Pattern = c.FullPath() // It names the route in errors.
	for _, param := range c.Params {
		x.request.SetPathValue(param.Key, param.Value)
	}
	return x
}

// runChain runs the remaining handlers with the writer and the request that httpguard has made for them.
func (x *exchange) runChain(w http.ResponseWriter, r *http.Request) {
	c := x.gin
	r.Pattern = x.original.Pattern
	x.ctx, c.Request = r.Context(), r
	if skipped := w == http.ResponseWriter(&x.client); skipped {
		c.Next()
		return
	}
	x.progress.knownErrors = len(c.Errors)
	x.handler = newHandlerWriter(x, w)
	x.slot.ResponseWriter = &x.handler
	c.Writer = &x.slot
	defer x.endChain(r)
	c.Next()
	if abortWasRecovered(c) {
		panic(http.ErrAbortHandler)
	}
}

// endChain gets the request that httpguard has made for the handlers, which they may have replaced since.
func (x *exchange) endChain(given *http.Request) {
	// httpguard needs the form to remove the uploaded files after a reset. It is copied only if given lacks it,
	// because a goroutine of the handlers may still be reading their request.
	if form := x.gin.Request.MultipartForm; form != nil && form != given.MultipartForm {
		given.MultipartForm = form
	}
	x.returned = true
	x.handler.end()
	x.notes.Failed, x.notes.Revoked = x.failed(), x.progress.failedLate
}

// finish leaves the gin.Context as the middlewares outside would find it without this one.
func (x *exchange) finish() {
	c, outside := x.gin, x.client.ResponseWriter
	// The server removes the uploaded files of the request that it has made.
	x.original.MultipartForm = cmp.Or(c.Request.MultipartForm, x.request.MultipartForm)
	if refused := x.ctx == nil; refused {
		c.Abort()
		return
	}
	c.Request = c.Request.WithContext(httpadapter.ContextAfter(x.original.Context(), x.ctx, c.Request.Context()))
	x.slot.ResponseWriter = outside
	switch {
	case x.notes.Replaced:
		c.Writer = closedWriter{outside}
	case c.Writer == gin.ResponseWriter(&x.slot):
		c.Writer = outside
	}
}
