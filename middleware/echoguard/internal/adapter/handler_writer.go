package adapter

import (
	"bufio"
	"cmp"
	"context"
	"net"
	"net/http"
)

// handlerWriter lies under the handlers' Response. It has the methods of the writer of echo's Gzip.
type handlerWriter struct {
	exchange *exchange
	next     http.ResponseWriter // It is that of httpguard until the middleware returns.

	status    int   // It is 0 until the response begins.
	size      int64 // It counts the bytes of the body.
	wrote     bool  // Write was called.
	committed bool  // The response began in the Response. Handlers can also write here directly.
	implicit  bool  // echo has called WriteHeader for a handler that began its body without a status.
}

// noteCommit is the first hook of the handlers' Response. It sees the moment of their choice, even if a wrapper
// between that and w delays the status.
func (w *handlerWriter) noteCommit() {
	w.committed, w.implicit = true, commitIsImplicit()
	if !w.implicit { // Otherwise a status in the Response's field may have been there since before a cancellation.
		w.noteChoice()
	}
}

func (w *handlerWriter) noteChoice() { w.exchange.notes.CauseAtStatus = context.Cause(w.exchange.ctx) }

func (w *handlerWriter) Header() http.Header         { return w.exchange.header }
func (w *handlerWriter) Unwrap() http.ResponseWriter { return w.next }

// WriteHeader leaves echo's default implicit, since httpguard does not trust that if the handlers are cut short.
func (w *handlerWriter) WriteHeader(status int) {
	if w.status == 0 && !informational(status) {
		w.status = status
		if w.implicit && status == http.StatusOK {
			return
		}
		if !w.committed {
			w.noteChoice()
		}
	}
	w.next.WriteHeader(status)
}

func (w *handlerWriter) Write(p []byte) (int, error) {
	w.status, w.wrote = cmp.Or(w.status, http.StatusOK), true
	n, err := w.next.Write(p)
	w.size += int64(n)
	return n, err
}

func (w *handlerWriter) wroteEmptyBody() bool { return w.wrote && w.size == 0 }

func (w *handlerWriter) Flush() {
	w.status = cmp.Or(w.status, http.StatusOK)
	_ = http.NewResponseController(w.next).Flush() // A Flusher cannot report that the client has left.
}

func (w *handlerWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.next).Hijack()
}

func (w *handlerWriter) Push(target string, opts *http.PushOptions) error {
	if pusher, ok := w.exchange.beneath.(http.Pusher); ok {
		return pusher.Push(target, opts)
	}
	return http.ErrNotSupported
}
