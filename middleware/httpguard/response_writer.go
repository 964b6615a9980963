package httpguard

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// writer is the ResponseWriter of a handler under any of the middlewares. It passes each call to a [buffer], which holds
// the response back, and tells a [progress] when the status is set. Once the handler has returned, [judge] decides from
// the facts of both whether the response is finished. The middleware then ends, retracts or aborts it.
//
// What the writer does not have itself is reached through expose and Unwrap.
type writer struct {
	buffer   buffer
	progress progress

	request *http.Request // It is the one that the handler got.
	shared  http.Header   // It is the map that Header returned when the handler began; see enclosing.

	under            middleware
	isBodyRead       bool        // The request's body has been read to its end.
	closeNotifyTaken atomic.Bool // The handler has called CloseNotify; see abortAfterHangUp.
	isUnusable       atomic.Bool // The response is the refusal of a middleware inside, see noteUnusable.
}

// wrap puts w in front of original, which answers r. w must not be copied afterwards.
func (w *writer) wrap(original http.ResponseWriter, r *http.Request, under middleware) {
	mode := holdBack
	if under == underTrack {
		mode = passUnlessCancelled
	}
	w.under = under
	w.buffer = newBuffer(original, w, mode, r.Method)
	w.progress.useNotes(httpadapter.NotesOf(original))
}

// requestFor returns the copy of r that the handler gets. Its context is a child of ctx, which w follows from now on.
func (w *writer) requestFor(ctx context.Context, r *http.Request) *http.Request {
	w.progress.follow(ctx)
	w.shared = w.Header()
	w.request = r.WithContext(context.WithValue(ctx, writerKey{}, w))
	return w.request
}

// setRequestBody gives the handler's request a body that may have been read ahead.
func (w *writer) setRequestBody(body io.ReadCloser) {
	w.request.Body = body
	_, w.isBodyRead = body.(*buffered)
}

// unfinished returns why a handler that has just returned may have left its work unfinished, or nil.
func (w *writer) unfinished() (cause error) { return judge(w.progress.facts(&w.buffer), w.under) }

func (w *writer) Header() http.Header { return w.buffer.original.Header() }

func (w *writer) WriteHeader(status int) {
	switch isFirst := w.buffer.status == 0; {
	case isFirst && !isInformational(status):
		w.setStatus(status, byWriteHeader)
		w.progress.noteExplicitStatus()
	case !isFirst && status >= http.StatusBadRequest:
		w.progress.noteRevoked()
	}
	w.buffer.writeHeader(status)
}

func (w *writer) Write(p []byte) (int, error) {
	w.beginBody(byWrite)
	n, err := w.buffer.write(p)
	if isFailureOfConnection(err) {
		w.progress.noteStream()
	}
	return n, err
}

// isFailureOfConnection reports whether the error of a write is more than a mistake of the handler. HTTP/2 exports no
// error for a client that has left.
func isFailureOfConnection(err error) bool {
	return err != nil && !errors.Is(err, http.ErrBodyNotAllowed) && !errors.Is(err, http.ErrContentLength)
}

// FlushError is where an http.ResponseController flushes. Like the original, it returns http.ErrNotSupported if that
// cannot flush.
func (w *writer) FlushError() error {
	original := w.buffer.original
	if !supports[http.Flusher](original) && !supports[interface{ FlushError() error }](original) {
		return http.ErrNotSupported
	}
	w.beginBody(byFlush)
	w.progress.noteStream()
	return w.buffer.flush()
}

// beginBody sets the implicit 200 if the handler has chosen no status.
func (w *writer) beginBody(by opener) {
	if w.buffer.status != 0 {
		return
	}
	w.setStatus(http.StatusOK, by)
	w.progress.noteImplicitStatus()
}

func (w *writer) setStatus(status int, by opener) {
	if w.buffer.mode == passUnlessCancelled && cancelledByGuard(w.progress.ctx) {
		w.buffer.startHolding()
	}
	w.buffer.setStatus(status, by)
}

// SetReadDeadline has nothing to limit once the body has been read. net/http clears a deadline at
// the end of the body, and one that is set later would cancel the whole connection.
func (w *writer) SetReadDeadline(t time.Time) error {
	if w.isBodyRead && w.buffer.delivery != hijacked {
		return nil
	}
	return http.NewResponseController(w.buffer.original).SetReadDeadline(t)
}

// Unwrap leads an http.ResponseController to the original, by way of a Hijack that w notices.
func (w *writer) Unwrap() http.ResponseWriter { return hijacker{w} }

// supports reports whether an http.ResponseController would find the interface T in w.
func supports[T any](w http.ResponseWriter) bool {
	_, found := unwrapTo[T](w)
	return found
}

// unwrapTo returns the first writer that has the interface T, among w and those that it wraps.
func unwrapTo[T any](w http.ResponseWriter) (T, bool) {
	for {
		match, found := w.(T)
		outer, wraps := w.(interface{ Unwrap() http.ResponseWriter })
		if found || !wraps {
			return match, found
		}
		w = outer.Unwrap()
	}
}
