package httpguard

import (
	"bufio"
	"io"
	"net"
	"net/http"
)

// Each type in this file adds one optional interface to a writer, and expose combines them.

type flusher struct{ *writer }

func (w flusher) Flush() { _ = w.FlushError() } // An http.Flusher cannot return an error.

// sniffLength is how much of a body http.DetectContentType looks at.
const sniffLength = 512

type readerFrom struct{ *writer }

// ReadFrom leaves the copying to the original writer, which may use sendfile, unless the response is held back.
func (w readerFrom) ReadFrom(src io.Reader) (int64, error) {
	onlyWrite := struct{ io.Writer }{w}
	original, ok := w.buffer.original.(io.ReaderFrom)
	if !ok || w.buffer.isHolding() {
		return io.Copy(onlyWrite, src)
	}
	if w.buffer.status != 0 {
		return w.buffer.passFrom(original, src)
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
	control := http.NewResponseController(w.buffer.original)
	holdsStatus := w.buffer.status != 0 && w.buffer.delivery == unsent
	if holdsStatus && supports[http.Hijacker](w.buffer.original) {
		if err := w.buffer.sendHeld(0); err != nil {
			return nil, nil, err
		}
		_ = control.Flush() // gin's writer buffers the status too. Others need not support Flush.
	}
	conn, rw, err := control.Hijack()
	if err == nil {
		w.buffer.noteHijacked()
		w.progress.noteStream()
	}
	return conn, rw, err
}

func (w hijacker) Unwrap() http.ResponseWriter { return w.buffer.original }

// closeNotifier is http.CloseNotifier, which is deprecated and still asserted by frameworks.
type closeNotifier interface{ CloseNotify() <-chan bool }

type notifier struct{ *writer }

func (w notifier) CloseNotify() <-chan bool {
	w.closeNotifyTaken.Store(true)
	if original, ok := w.buffer.original.(closeNotifier); ok {
		return original.CloseNotify()
	}
	return nil // The middleware has answered in the handler's place.
}
