package ginguard

import (
	"errors"
	"net/http"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// abortWasRecovered reports whether a handler has panicked with http.ErrAbortHandler. gin's recovery only notes
// that in c.Errors, and lets the server complete the response.
func abortWasRecovered(c *gin.Context) bool {
	return slices.ContainsFunc(c.Errors, func(e *gin.Error) bool { return errors.Is(e.Err, http.ErrAbortHandler) })
}

// absorbAbort must be deferred. It recovers from http.ErrAbortHandler if it can break off the response of w
// without the server's help, so that a logger outside still sees the request.
func absorbAbort(c *gin.Context, w gin.ResponseWriter) {
	p := recover()
	if p == nil {
		return
	}
	if p != http.ErrAbortHandler || !httpadapter.Abort(w) { //nolint:errorlint // net/http compares it in the same way.
		panic(p)
	}
	if !abortWasRecovered(c) {
		_ = c.Error(http.ErrAbortHandler)
	}
	c.Abort()
	if reset := w.Written() && !c.Request.ProtoAtLeast(1, 1); reset {
		c.Writer = resetWriter{closedWriter{w}}
	}
}

// resetWriter keeps the middlewares outside from a connection that httpguard has hijacked to reset it. The server
// would log their writes, and panic at a Flush.
type resetWriter struct{ closedWriter }

func (resetWriter) Flush() {}
