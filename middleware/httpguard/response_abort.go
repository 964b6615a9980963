package httpguard

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// This file keeps a response that does not stand from passing for a success. It replaces the response, or breaks it off
// if the client may have a part of it.

// unfinishedError stands for a handler that may have left its work unfinished. It matches guard.ErrLost, which tells
// the function of [Respond] that the handler has run.
type unfinishedError struct{ cause error }

func (e *unfinishedError) Error() string {
	return "httpguard: the handler returned without a complete response: " + e.cause.Error()
}

func (e *unfinishedError) Unwrap() []error { return []error{e.cause, guard.ErrLost} }

// clientLeft reports whether err stands for a handler that was cut short because the client of r hung up.
func clientLeft(r *http.Request, err error) bool {
	unfinished, is := errors.AsType[*unfinishedError](err)
	return is && unfinished.cause == context.Canceled && r.Context().Err() != nil //nolint:errorlint // see errStopped
}

// retract answers with err in place of the handler, or aborts a response that the client has begun to
// receive. body is that of the request, and before is the header as the handler found it. The caller has reported err.
func (m *route) retract(out *writer, r *http.Request, body io.ReadCloser, before http.Header, err error) {
	switch {
	case !out.begun():
		out.progress.noteReplaced()
		replaceHeader(out.Header(), before)
		noteLost(r)
		m.callRespond(r.Context(), out.buffer.original, r, body, reportedError{err})
		out.buffer.abandon()
	case clientLeft(r, err): // Streams and downloads often end so, and a recovery outside would log each panic.
		out.abortAfterHangUp()
	default:
		out.breakOff()
	}
}

// breakOff aborts the response and the handlers around it.
func (w *writer) breakOff() {
	w.abort()
	panic(http.ErrAbortHandler)
}

// abort keeps the rest of the response from the client, even if a middleware outside recovers from the panic
// that follows, as gin's Recovery does.
func (w *writer) abort() {
	if w.buffer.delivery != hijacked {
		httpadapter.Abort(w.buffer.original)
	}
	w.resetIfNeeded()
}

// abortAfterHangUp is abort for a request that was cancelled without a cause, which usually means that its client
// has left. Reset learns that from the channel of CloseNotify. If the handler has taken that channel, it may have
// emptied it, so the client is assumed to be gone.
func (w *writer) abortAfterHangUp() {
	httpadapter.Abort(w.buffer.original)
	if !w.closeNotifyTaken.Load() {
		w.resetIfNeeded()
	}
}

// resetIfNeeded resets the connection if closing it would complete the response, as it does in HTTP/1.0. nginx
// uses that version by default before its release 1.29.7.
func (w *writer) resetIfNeeded() {
	isUnderWay := w.begun() && w.buffer.delivery != hijacked
	if w.request.ProtoAtLeast(1, 1) || !isUnderWay {
		return
	}
	if !httpadapter.Reset(w.buffer.original) {
		return
	}
	w.buffer.noteHijacked()
	if form := w.request.MultipartForm; form != nil {
		_ = form.RemoveAll() // The server would have done this, and ignores the error too.
	}
}

// discard leaves a clean response to whoever recovers from a panic, or keeps one that has begun
// from looking complete. before is the header as the handler found it.
func (w *writer) discard(before http.Header) {
	if w.begun() {
		w.abort()
		return
	}
	replaceHeader(w.Header(), before)
}

// begun reports whether the client may have a part of the response.
func (w *writer) begun() bool {
	return w.buffer.delivery != unsent || w.progress.adapterNotes().Bypassed
}
