package httpguard

import (
	"bufio"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

const (
	draftMost = 64 << 10 // a response up to this size is sent as a whole
	endMost   = 512      // of a larger one this much is kept back: what a decoder needs to be done with it

	sniffLength = 512 // http.DetectContentType looks at this much of a body.
)

// writer keeps a response back until the lock was released: a client that has all of it takes it
// for a success. A larger one is sent but for its end, and whatever the handler flushes is sent.
// What the writer does not have itself is reached through expose and Unwrap.
type writer struct {
	http.ResponseWriter
	head     bool        // the client gets no body
	status   int         // 0 until the handler has chosen one
	headers  http.Header // as they were then
	length   int64       // Content-Length, -1 without
	size     int64       // of the body so far
	draft    []byte      // the part that is kept back
	sent     bool        // the client may have some of it
	hijacked bool
	read     bool // The request's body has been read to its end.
	over     bool // what is written from now on is sent as it comes

	ctx         context.Context // of the handler
	request     *http.Request   // It is the one that the handler got.
	tracked     bool            // It is the writer of Track, which buffers only a response that begins after a cancellation.
	provisional bool            // The status is an implicit 200 from before ctx ended, so the work may have gone on.
	confirmed   bool            // The status is that of a WriteHeader after the Guard had cancelled ctx.
	implicit    bool            // The handler has begun its response with Write.

	// The middlewares inside use these, perhaps from another goroutine.
	shared        http.Header // It is the map that Header returned when the handler began.
	finished      atomic.Bool // One has seen the handler finish; see noteFinished.
	statusOmitted atomic.Bool // One has left out its WriteHeader; see noteStatusOmitted.

	closeNotifyTaken atomic.Bool // The handler has called CloseNotify; see abortAfterHangUp.

	notes *httpadapter.Notes // They are nil unless the original is the writer of a framework's adapter.
}

// WriteHeader passes informational statuses on: the final one is still to come.
func (w *writer) WriteHeader(status int) {
	informational := status < 200 && status != http.StatusSwitchingProtocols
	if w.status == 0 && !informational {
		w.setStatus(status)
		w.confirmed = fromGuard(w.causeAtStatus())
	}
	if w.over || informational {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *writer) setStatus(status int) {
	w.status, w.length = status, contentLength(w.Header())
	if w.tracked && cancelledByGuard(w.ctx) {
		w.over = false
	}
	if w.over {
		w.sent = true
	} else {
		w.headers = maps.Clone(w.Header())
	}
}

// beginBody sets the implicit 200 if the handler has chosen no status.
func (w *writer) beginBody() {
	if w.status != 0 {
		return
	}
	w.setStatus(http.StatusOK)
	if w.statusOmitted.Load() {
		w.confirmed = cancelledByGuard(w.ctx)
	} else {
		w.provisional = !ended(w.ctx)
	}
}

func (w *writer) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.implicit = true
		w.beginBody()
	}
	if w.over {
		n, err := w.ResponseWriter.Write(p)
		w.size += int64(n)
		return n, err
	}
	switch {
	case !hasBody(w.status):
		return 0, http.ErrBodyNotAllowed
	case w.length >= 0 && w.size+int64(len(p)) > w.length:
		return 0, http.ErrContentLength
	}
	w.size += int64(len(p))
	switch {
	case !w.sent && w.size <= draftMost:
		w.draft = append(w.draft, p...)
		return len(p), nil
	case w.head: // the headers are all of the response; the server finds them by as much of a body
		w.draft = append(w.draft, p[:min(len(p), draftMost-len(w.draft))]...)
		return len(p), nil
	}
	return len(p), w.pass(p)
}

func hasBody(status int) bool {
	return status != http.StatusNoContent && status != http.StatusNotModified
}

// pass sends the draft and p, but for the end.
func (w *writer) pass(p []byte) error {
	if !w.sent {
		defer w.restoreHeader(w.sendStatus(len(w.draft) + len(p) - endMost))
	}
	if len(p) < endMost {
		w.draft = append(w.draft, p...)
		return w.send(endMost)
	}
	err := w.send(0)
	if err == nil {
		_, err = w.ResponseWriter.Write(p[:len(p)-endMost])
	}
	w.draft = append(w.draft, p[len(p)-endMost:]...)
	return err
}

// send sends the draft but for its last bytes.
func (w *writer) send(but int) error {
	n := max(0, len(w.draft)-but)
	if !w.sent {
		defer w.restoreHeader(w.sendStatus(n))
	}
	if n == 0 {
		return nil
	}
	_, err := w.ResponseWriter.Write(w.draft[:n]) //nolint:gosec,nolintlint // The body is the handler's own. G705 fires only in some runs.
	w.draft = append(w.draft[:0], w.draft[n:]...)
	return err
}

// sendStatus sends the status with the header as it was when the handler chose that. It returns the header as it
// has become since, with trailers and with changes that came too late. following is the number of bytes that
// the caller writes next.
func (w *writer) sendStatus(following int) (later http.Header) {
	w.sent = true
	later = maps.Clone(w.Header())
	replace(w.Header(), w.headers)
	if w.implicit && following > 0 {
		beginImplicitly(w.ctx, w.ResponseWriter)
	} else {
		w.ResponseWriter.WriteHeader(w.status)
	}
	return later
}

// restoreHeader has to wait for the first Write, because some writers, such as gin's, send the header only then.
func (w *writer) restoreHeader(later http.Header) { redo(w.Header(), w.headers, later) }

// redo repeats in h what has changed from before to after. It leaves the other fields alone, since a
// middleware outside, such as compression, may have changed them in its WriteHeader.
func redo(h, before, after http.Header) {
	for name := range before {
		if _, kept := after[name]; !kept {
			delete(h, name)
		}
	}
	for name, values := range after {
		if !slices.Equal(values, before[name]) {
			h[name] = values
		}
	}
}

func replace(h, by http.Header) {
	clear(h)
	maps.Copy(h, by)
}

// end completes the response. What a framework writes after it passes.
func (w *writer) end() {
	if w.status != 0 && !w.hijacked {
		_ = w.send(0) // the client may be gone
	}
	w.over, w.tracked = true, false
}

// FlushError is where a ResponseController flushes. It answers as the original does, with
// http.ErrNotSupported if that cannot flush. A body with a Content-Length is complete without
// the server's end mark, so its last byte stays here.
func (w *writer) FlushError() error {
	if !supports[http.Flusher](w.ResponseWriter) && !supports[interface{ FlushError() error }](w.ResponseWriter) {
		return http.ErrNotSupported
	}
	w.beginBody()
	if !w.over {
		if w.length == 0 || w.length > 0 && w.head || !hasBody(w.status) {
			return nil // the headers are all of the response
		}
		but := 0
		if w.size == w.length {
			but = 1
		}
		if err := w.send(but); err != nil {
			return err
		}
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// SetReadDeadline has nothing to limit once the body has been read. net/http clears a deadline at
// the end of the body, and one that is set later would cancel the whole connection.
func (w *writer) SetReadDeadline(t time.Time) error {
	if w.read && !w.hijacked {
		return nil
	}
	return http.NewResponseController(w.ResponseWriter).SetReadDeadline(t)
}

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

// Unwrap leads a ResponseController to the original, past a Hijack that is noticed.
func (w *writer) Unwrap() http.ResponseWriter { return hijacker{w} }

type flusher struct{ *writer }

func (w flusher) Flush() { _ = w.FlushError() } // Flusher has no way to tell

type readerFrom struct{ *writer }

// ReadFrom leaves the copying to the original writer, which may use sendfile, unless the response is held back.
func (w readerFrom) ReadFrom(src io.Reader) (int64, error) {
	onlyWrite := struct{ io.Writer }{w}
	original, ok := w.ResponseWriter.(io.ReaderFrom)
	if !ok || !w.over {
		return io.Copy(onlyWrite, src)
	}
	if w.status != 0 {
		n, err := original.ReadFrom(src)
		w.size += n
		return n, err
	}
	// The first bytes set the implicit status, and a source that fails at once must leave it open.
	first, err := io.Copy(onlyWrite, io.LimitReader(src, sniffLength))
	if err != nil || first < sniffLength {
		return first, err
	}
	rest, err := w.ReadFrom(src)
	return first + rest, err
}

type hijacker struct{ *writer }

// Hijack first sends the status that the handler wrote, as net/http does. WebSocket libraries
// rely on that for their 101.
func (w hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	control := http.NewResponseController(w.ResponseWriter)
	if w.status != 0 && !w.sent && supports[http.Hijacker](w.ResponseWriter) {
		if err := w.send(0); err != nil {
			return nil, nil, err
		}
		_ = control.Flush() // gin's writer buffers the status too. Others need not support Flush.
	}
	conn, rw, err := control.Hijack()
	if err == nil {
		w.sent, w.hijacked = true, true
	}
	return conn, rw, err
}

func (w hijacker) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// closeNotifier is http.CloseNotifier, which is deprecated and still asserted by
// frameworks.
type closeNotifier interface{ CloseNotify() <-chan bool }

type notifier struct{ *writer }

func (w notifier) CloseNotify() <-chan bool {
	w.closeNotifyTaken.Store(true)
	if original, ok := w.ResponseWriter.(closeNotifier); ok {
		return original.CloseNotify()
	}
	return nil // The middleware has answered in the handler's place.
}

// answered is where a handler's writer leads to once the middleware has answered in its place.
// Some frameworks answer for a handler after it has returned, and would add a second body.
type answered struct{}

func (answered) Header() http.Header         { return http.Header{} }
func (answered) WriteHeader(int)             {}
func (answered) Write(p []byte) (int, error) { return len(p), nil }
