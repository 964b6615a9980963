package httpguard

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// This file decides whether a handler that has returned may have left its work unfinished, and keeps its
// response from passing for a success.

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
	outlivedContext := w.provisional && ended(w.ctx) && !w.complete()
	doubtful := w.status == 0 || w.short() || outlivedContext
	if w.hijacked || !doubtful {
		return nil
	}
	if cause := guard.Cause(w.ctx); cause != nil {
		return &unfinishedError{cause}
	}
	return nil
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
	if w.head || !hasBody(w.status) {
		return false
	}
	if w.status == 0 {
		return contentLength(w.Header()) > 0
	}
	return w.size < w.length
}

// complete reports whether the body is provably complete.
func (w *writer) complete() bool { return w.head || w.size == w.length }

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
// receive. before is the header as the handler found it.
func (m *route) retract(out *writer, r *http.Request, before http.Header, err error) {
	switch w := out.ResponseWriter; {
	case !out.sent:
		replace(w.Header(), before)
		noteLost(r)
		m.respond(w, r, err)
		out.ResponseWriter, out.over = answered{}, true
	case clientLeft(r, err): // Streams and downloads often end so, and a recovery outside would log each panic.
		out.stopWrites()
	default:
		out.breakOff()
	}
}
