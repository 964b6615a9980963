package ginguard

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/gin-gonic/gin"
)

// opening is the way in which the handlers have begun their response.
type opening int

const (
	unopened opening = iota
	byHeader         // They called WriteHeaderNow or Flush.
	byWrite
	byHijack
)

var errHijackAfterBody = errors.New("ginguard: cannot hijack the connection after the body has begun")

// handlerWriter behaves like gin's own writer, but writes to that of httpguard. As in gin, the status can be
// changed until the response begins.
type handlerWriter struct {
	exchange *exchange
	outside  gin.ResponseWriter // It is the writer that the middleware found.
	guarded  http.ResponseWriter

	status  int
	chosen  bool // The handlers have set the status or sent it, as opposed to leaving the one that they found.
	size    int  // Until the response begins it is -1, or 0 behind a wrapper such as that of gin-contrib/timeout.
	opening opening
}

func newHandlerWriter(x *exchange, guarded http.ResponseWriter) handlerWriter {
	outside := x.client.ResponseWriter
	return handlerWriter{exchange: x, outside: outside, guarded: guarded, status: outside.Status(), size: outside.Size()}
}

func (w *handlerWriter) Header() http.Header         { return w.outside.Header() }
func (w *handlerWriter) Pusher() http.Pusher         { return w.outside.Pusher() }
func (w *handlerWriter) Status() int                 { return w.status }
func (w *handlerWriter) Size() int                   { return w.size }
func (w *handlerWriter) Written() bool               { return w.opening != unopened || w.outside.Written() }
func (w *handlerWriter) Unwrap() http.ResponseWriter { return w.guarded }

// WriteHeader ignores the -1 with which gin renders under the current status.
func (w *handlerWriter) WriteHeader(status int) {
	if status <= 0 {
		return
	}
	if w.Written() {
		w.exchange.noteLateStatus(status)
		return
	}
	w.status, w.chosen = status, true
	w.exchange.notes.CauseAtStatus = context.Cause(w.exchange.ctx)
}

func (w *handlerWriter) WriteHeaderNow() {
	w.chosen = true
	w.begin(byHeader)
}

func (w *handlerWriter) Write(p []byte) (int, error) {
	w.begin(byWrite)
	n, err := w.guarded.Write(p)
	w.size += n
	return n, err
}

func (w *handlerWriter) WriteString(s string) (int, error) {
	w.begin(byWrite)
	n, err := io.WriteString(w.guarded, s)
	w.size += n
	return n, err
}

func (w *handlerWriter) Flush() {
	w.begin(byHeader)
	_ = http.NewResponseController(w.guarded).Flush() // A Flusher cannot report that the client has left.
}

// CloseNotify never fires under Idempotent, whose handler has to finish even if the client has left.
func (w *handlerWriter) CloseNotify() <-chan bool {
	if notifier, ok := w.guarded.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}

func (w *handlerWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if w.size > 0 {
		return nil, nil, errHijackAfterBody
	}
	if w.opening == unopened {
		w.outside.WriteHeader(w.status) // gin does not send this status, but its logger shows it.
	}
	conn, buffers, err := http.NewResponseController(w.guarded).Hijack()
	if err == nil {
		w.opening, w.size = byHijack, 0
	}
	return conn, buffers, err
}

func (w *handlerWriter) begin(how opening) {
	if w.opening != unopened {
		return
	}
	w.opening, w.size = how, max(w.size, 0)
	w.exchange.noteBegun(w.chosen)
	w.passStatus()
}

// end lets httpguard see the status of a response that has not begun.
func (w *handlerWriter) end() {
	if w.opening == unopened {
		w.exchange.notes.Unsent = true
		w.passStatus()
	}
}

// passStatus leaves gin's default implicit, since httpguard does not trust that if the handlers are cut short.
func (w *handlerWriter) passStatus() {
	// Engine.HandleContext puts gin's own writer back into the gin.Context.
	w.exchange.notes.Bypassed = w.outside.Written()
	if w.chosen || w.inherits(w.status) {
		w.guarded.WriteHeader(w.status)
	}
}

// inherits reports whether status was set before the handlers ran, as gin does for a request without a route.
func (w *handlerWriter) inherits(status int) bool {
	return !w.chosen && status == w.status && status != http.StatusOK
}

// slot is what the handlers find in c.Writer. gin's middlewares often leave their wrapper of it there, so
// afterwards it leads to the writer outside.
type slot struct{ gin.ResponseWriter }

func (s *slot) Unwrap() http.ResponseWriter { return s.ResponseWriter }
