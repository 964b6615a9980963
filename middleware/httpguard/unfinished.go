package httpguard

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// This file decides whether a handler that has returned may have left its work unfinished, and keeps its
// response from passing for a success. The package comment states the rule, under "Unfinished responses".

// unfinishedError stands for such a handler. It matches guard.ErrLost, which tells the function of
// [Respond] that the handler has run.
type unfinishedError struct{ cause error }

func (e *unfinishedError) Error() string {
	return "httpguard: the handler returned without a complete response: " + e.cause.Error()
}

func (e *unfinishedError) Unwrap() []error { return []error{e.cause, guard.ErrLost} }

var errShortBody = errors.New("its body is shorter than its Content-Length")

// unfinished returns an error if a handler that has just returned may have been cut short.
func (w *writer) unfinished() *unfinishedError {
	if w.hijacked || !w.doubtful() {
		return nil
	}
	if cause := guard.Cause(w.ctx); cause != nil {
		return &unfinishedError{cause}
	}
	if w.expired() {
		return &unfinishedError{context.DeadlineExceeded}
	}
	return nil
}

// doubtful reports whether the response fails to show that its handler has finished.
func (w *writer) doubtful() bool {
	switch {
	case w.short():
		return true
	case w.finished.Load():
		return false
	case w.bypassed():
		return cancelledByGuard(w.ctx)
	case w.status == 0:
		// A middleware outside could take the Guard's cancellation for a client that has left, and answer nothing.
		return !w.delegated() || cancelledByGuard(w.ctx)
	case w.complete():
		return false
	case w.failed():
		return true
	case cancelledByGuard(w.ctx):
		return successWithBody(w.status) && !w.confirmed
	}
	return (w.provisional || w.onlyPlanned()) && w.ended()
}

// unfinishedBehindRouter is unfinished for [Track], which sees a response only after it has passed through a
// router and its middlewares.
func (w *writer) unfinishedBehindRouter() *unfinishedError {
	if !cancelledByGuard(w.ctx) {
		if w.ended() { // This has nothing to do with locks, so it is answered as without Track.
			return nil
		}
		return w.unfinished()
	}
	empty := !w.sent && w.size == 0
	ofTimeoutHandler := empty && w.status == http.StatusServiceUnavailable // It answers so for a running handler.
	ofRouter := empty && w.status == http.StatusOK && !w.finished.Load()   // Routers answer so for a silent one.
	if ofTimeoutHandler || ofRouter {
		return &unfinishedError{context.Cause(w.ctx)}
	}
	return w.unfinished()
}

// unstorable is unfinished for a response that would be replayed, which must be whole even if nothing has
// cut its handler short.
func (w *writer) unstorable() *unfinishedError {
	err := w.unfinished()
	if err == nil && w.short() {
		return &unfinishedError{errShortBody}
	}
	return err
}

// short reports whether the body is provably incomplete.
func (w *writer) short() bool {
	if w.head || !hasBody(w.status) || w.bypassed() {
		return false
	}
	if w.status == 0 {
		return contentLength(w.Header()) > 0
	}
	return w.size < w.length
}

// complete reports whether the body is provably complete.
func (w *writer) complete() bool { return w.head || w.size == w.length }

// successWithBody reports whether status is a 2xx that a body may follow.
func successWithBody(status int) bool {
	return status/100 == 2 && status != http.StatusNoContent && status != http.StatusResetContent
}

// cancelledByGuard reports whether ctx has ended because of a shutdown or a lost lock.
func cancelledByGuard(ctx context.Context) bool { return fromGuard(context.Cause(ctx)) }

func fromGuard(cause error) bool {
	return errors.Is(cause, guard.ErrLost) || errors.Is(cause, guard.ErrClosed)
}

// contentLength returns -1 if h has no valid one.
func contentLength(h http.Header) int64 {
	text := h.Get("Content-Length")
	if text == "" {
		return -1
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return n
	}
	return -1
}

// ended reports whether ctx has ended. Like guard.Cause, it does not wait for the timer of a deadline.
func ended(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}

// clientLeft reports whether err stands for a handler that was cut short because the client of r hung up.
func clientLeft(r *http.Request, err error) bool {
	unfinished, is := errors.AsType[*unfinishedError](err)
	return is && unfinished.cause == context.Canceled && r.Context().Err() != nil //nolint:errorlint // see errStopped
}

// retract answers with err in place of the handler, or aborts a response that the client has begun to
// receive. body is that of the request, and before is the header as the handler found it.
func (m *route) retract(out *writer, r *http.Request, body io.ReadCloser, before http.Header, err error) {
	switch w := out.ResponseWriter; {
	case !out.begun():
		out.noteReplaced()
		replace(w.Header(), before)
		noteLost(r)
		m.callRespond(r.Context(), w, r, body, err)
		out.ResponseWriter, out.over = answered{}, true
	case clientLeft(r, err): // Streams and downloads often end so, and a recovery outside would log each panic.
		out.abortAfterHangUp()
	default:
		out.breakOff()
	}
}
