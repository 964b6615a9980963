package httpguard

import (
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// This file breaks a response off, so that its client does not take a part of it for the whole.

// breakOff aborts the response and the handlers around it.
func (w *writer) breakOff() {
	w.abort()
	panic(http.ErrAbortHandler)
}

// abort keeps the rest of the response from the client, even if a middleware outside recovers from the panic
// that follows, as gin's Recovery does.
func (w *writer) abort() {
	if !w.hijacked {
		httpadapter.Abort(w.ResponseWriter)
	}
	w.resetIfNeeded()
}

// abortAfterHangUp is abort for a request that was cancelled without a cause, which usually means that its client
// has left. Reset learns that from the channel of CloseNotify. If the handler has taken that channel, it may have
// emptied it, so the client is assumed to be gone.
func (w *writer) abortAfterHangUp() {
	httpadapter.Abort(w.ResponseWriter)
	if !w.closeNotifyTaken.Load() {
		w.resetIfNeeded()
	}
}

// resetIfNeeded resets the connection if closing it would complete the response, as it does in HTTP/1.0. nginx
// uses that version by default before its release 1.29.7.
func (w *writer) resetIfNeeded() {
	if w.request.ProtoAtLeast(1, 1) || w.hijacked || !w.begun() {
		return
	}
	w.hijacked = httpadapter.Reset(w.ResponseWriter)
	if form := w.request.MultipartForm; w.hijacked && form != nil {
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
	replace(w.Header(), before)
}

// begun reports whether the client may have a part of the response.
func (w *writer) begun() bool { return w.sent || w.bypassed() }
