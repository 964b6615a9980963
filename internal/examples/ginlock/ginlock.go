// Package ginlock is a fixture: the adapter for gin that users have copied from earlier releases, and that has to
// keep working. Do not change it. New programs use the module middleware/ginguard.
package ginlock

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/holdfast-go/holdfast/guard"
)

// On makes a middleware for routes of gin from one that httpguard.New, Idempotent or Track returned.
func On(lock func(http.Handler) http.Handler) gin.HandlerFunc {
	return func(c *gin.Context) {
		r, w := c.Request, c.Writer
		for _, p := range c.Params {
			r.SetPathValue(p.Key, p.Value)
		}
		entered := false
		defer func() {
			c.Request, c.Writer = r, w // for the middlewares outside
			if !entered {
				c.Abort()
			}
		}()
		lock(http.HandlerFunc(func(inner http.ResponseWriter, r *http.Request) {
			entered = true
			locked := &writer{ResponseWriter: w, locked: inner, ctx: r.Context(), size: -1}
			c.Request, c.Writer = r, locked
			c.Next()
			if locked.chosen || c.Writer.Status() != http.StatusOK { // The lock has to see a status that has no body.
				c.Writer.WriteHeaderNow()
			}
		})).ServeHTTP(w, r)
	}
}

// writer sends what the handler writes through the lock, which may have to replace it. gin's own
// writer keeps the status until then.
type writer struct {
	gin.ResponseWriter
	locked http.ResponseWriter
	ctx    context.Context // It is that of the handler.
	size   int             // -1 until something was written
	chosen bool            // The handler has set a status.
	late   bool            // It has done so after the Guard had cancelled it.
}

func (w *writer) WriteHeader(status int) {
	if status > 0 { // gin passes -1 for a server-sent event.
		w.chosen, w.late = true, w.cancelled()
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *writer) WriteHeaderNow() {
	if w.size >= 0 {
		return
	}
	w.size = 0
	if !w.outdated() {
		w.locked.WriteHeader(w.Status())
	}
}

func (w *writer) cancelled() bool {
	cause := context.Cause(w.ctx)
	return errors.Is(cause, guard.ErrLost) || errors.Is(cause, guard.ErrClosed)
}

// outdated reports whether the status is a success from before the Guard cancelled the handler. The lock would
// take a WriteHeader at this point for a sign that the handler has finished.
func (w *writer) outdated() bool {
	status := w.Status()
	knownLength := status == http.StatusNoContent || status == http.StatusResetContent || w.Header().Get("Content-Length") != ""
	cancelledSince := !w.late && w.cancelled()
	return status/100 == 2 && !knownLength && cancelledSince
}

// beginBody leaves an implicit 200 to the lock, which does not trust it if the handler is cut short.
func (w *writer) beginBody() {
	if w.chosen || w.Status() != http.StatusOK {
		w.WriteHeaderNow()
	}
	w.size = max(w.size, 0)
}

func (w *writer) Write(p []byte) (int, error) {
	w.beginBody()
	n, err := w.locked.Write(p)
	w.size += n
	return n, err
}

func (w *writer) WriteString(s string) (int, error) { return w.Write([]byte(s)) }
func (w *writer) Written() bool                     { return w.size >= 0 }
func (w *writer) Size() int                         { return w.size }

func (w *writer) Flush() {
	w.beginBody()
	_ = http.NewResponseController(w.locked).Flush()
}

// CloseNotify never fires under Idempotent, whose handler has to finish even if the client has left.
func (w *writer) CloseNotify() <-chan bool {
	if notifier, ok := w.locked.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}

func (w *writer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.locked).Hijack()
}

func (w *writer) Unwrap() http.ResponseWriter { return w.locked }
