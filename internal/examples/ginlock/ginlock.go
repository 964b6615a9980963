// Package ginlock puts locks on routes of gin.
package ginlock

import (
	"bufio"
	"net"
	"net/http"

	"github.com/gin-gonic/gin"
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
			locked := &writer{ResponseWriter: w, locked: inner, size: -1}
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
	size   int  // -1 until something was written
	chosen bool // The handler has set a status.
}

func (w *writer) WriteHeader(status int) {
	w.chosen = w.chosen || status > 0 // gin passes -1 for a server-sent event.
	w.ResponseWriter.WriteHeader(status)
}

func (w *writer) WriteHeaderNow() {
	if w.size < 0 {
		w.size = 0
		w.locked.WriteHeader(w.Status())
	}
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
