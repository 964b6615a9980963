package httpguard

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
)

// This file holds a response back and sends it. It knows no context, and does not decide whether the response stands.

const (
	// maxBuffered is the size up to which a body is held back as a whole.
	maxBuffered = 64 << 10

	// Of a larger body, tailLength bytes are held back, so that a decoder cannot finish without them.
	tailLength = 512
)

// bufferMode says what a buffer does with the calls that it gets.
type bufferMode uint8

const (
	holdBack            bufferMode = iota // It keeps the response, or at least its tail, until end is called.
	pass                                  // It passes each call on.
	passUnlessCancelled                   // It does the same, but its writer calls startHolding if the Guard cancels before the status.
)

// delivery says how much of a response may have reached the client. It never goes back.
type delivery uint8

const (
	unsent   delivery = iota // The buffer has sent nothing.
	sent                     // The client may have a part of it.
	hijacked                 // The handler has taken the connection, or the middleware has reset it.
)

// extent says what the length of a body proves. That a status needs no body is left to the judge.
type extent uint8

const (
	bodyOpen     extent = iota // Nothing proves where it ends.
	bodyShort                  // It lacks a part of its Content-Length.
	bodyComplete               // It has reached its Content-Length, or the request is a HEAD.
)

// opener is the call with which a handler has set its status.
type opener uint8

const (
	byWriteHeader opener = iota
	byWrite
	byFlush
)

// omissionListener is notified before a buffer begins a response with Write alone; see mustOmitStatus.
type omissionListener interface{ announceOmittedStatus() }

// buffer keeps a response from the client until its outcome is known, because a client that has all of it takes it for
// a success. Of a response that exceeds maxBuffered or is flushed, it keeps only the end.
type buffer struct {
	original http.ResponseWriter
	listener omissionListener

	mode       bufferMode
	delivery   delivery
	openedBy   opener
	isHead     bool // The client gets no body.
	isOverlong bool // A write has exceeded the Content-Length.

	status int         // It is 0 until the handler has chosen one.
	header http.Header // It is a copy from that moment, unless the response was passed on.
	length int64       // It is the Content-Length at that moment, or -1.
	size   int64       // It counts the bytes of the body so far.
	held   []byte      // It is the part of the body that is held back.
}

func newBuffer(original http.ResponseWriter, listener omissionListener, mode bufferMode, method string) buffer {
	return buffer{original: original, listener: listener, mode: mode, isHead: method == http.MethodHead}
}

func (b *buffer) isHolding() bool { return b.mode == holdBack }

// startHolding must be called before the status is set.
func (b *buffer) startHolding() { b.mode = holdBack }

func (b *buffer) noteSent()     { b.delivery = max(b.delivery, sent) }
func (b *buffer) noteHijacked() { b.delivery = hijacked }

// setStatus records the final status. It must be called once, before any part of the body.
func (b *buffer) setStatus(status int, by opener) {
	header := b.original.Header()
	b.status, b.openedBy, b.length = status, by, contentLength(header)
	if b.isHolding() {
		b.header = maps.Clone(header)
	} else {
		b.noteSent()
	}
}

// writeHeader passes an informational status on in any mode, since the final one is still to come. It also passes on
// a failure that follows a sent status, since a middleware outside may still be holding the response.
func (b *buffer) writeHeader(status int) {
	isLateFailure := b.delivery == sent && status >= http.StatusBadRequest
	if !b.isHolding() || isInformational(status) || isLateFailure {
		b.original.WriteHeader(status)
	}
}

// write refuses what net/http would refuse, so that the handler gets the error although nothing is sent yet.
func (b *buffer) write(p []byte) (int, error) {
	if !b.isHolding() {
		n, err := b.original.Write(p)
		b.size += int64(n)
		return n, err
	}
	if !allowsBody(b.status) {
		return 0, http.ErrBodyNotAllowed
	}
	if b.length >= 0 && b.size+int64(len(p)) > b.length {
		b.isOverlong = true
	}
	if b.isOverlong { // A later write that fits could complete a body that lacks its middle.
		return 0, http.ErrContentLength
	}

	b.size += int64(len(p))
	switch {
	case b.delivery == unsent && b.size <= maxBuffered:
		b.held = append(b.held, p...)
		return len(p), nil
	case b.isHead: // The header would be the whole response. The server derives some of its fields from the body's start.
		b.held = append(b.held, p[:min(len(p), maxBuffered-len(b.held))]...)
		return len(p), nil
	}
	return len(p), b.sendAllButTail(p)
}

// passFrom lets the original writer copy src. The status must be set, and the buffer must not be holding.
func (b *buffer) passFrom(original io.ReaderFrom, src io.Reader) (int64, error) {
	n, err := original.ReadFrom(src)
	b.size += n
	return n, err
}

// flush sends all that it can without completing the response, and flushes the original writer.
func (b *buffer) flush() error {
	if b.isHolding() {
		if b.isCompleteWithHeader() {
			return nil
		}
		keep := 0
		if b.size == b.length { // Such a body needs no end mark from the server, so its last byte would complete it.
			keep = 1
		}
		if err := b.sendHeld(keep); err != nil {
			return err
		}
	}
	return http.NewResponseController(b.original).Flush()
}

// isCompleteWithHeader reports whether a client that has the header would have the whole response.
func (b *buffer) isCompleteWithHeader() bool {
	isHeadWithLength := b.isHead && b.length > 0
	return b.length == 0 || isHeadWithLength || !allowsBody(b.status)
}

// end sends the rest of the response. What a framework writes afterwards is passed on.
func (b *buffer) end() {
	if b.status != 0 && b.delivery != hijacked {
		_ = b.sendHeld(0) // The client may be gone.
	}
	b.mode = pass
}

// abandon disconnects the buffer from the original writer, on which another response has been written. Some frameworks
// answer for a handler after it has returned, and would otherwise add a second body.
func (b *buffer) abandon() { b.original, b.mode = nowhere{}, pass }

// extent compares the body with its Content-Length.
func (b *buffer) extent() extent {
	switch {
	case b.delivery == hijacked: // The goroutine that serves the connection may still be using the header.
		return bodyOpen
	case b.isHead:
		return bodyComplete
	case b.status == 0 && contentLength(b.original.Header()) > 0:
		return bodyShort
	case b.status == 0:
		return bodyOpen
	case b.size == b.length:
		return bodyComplete
	case b.size < b.length && allowsBody(b.status):
		return bodyShort
	}
	return bodyOpen
}

// sendAllButTail sends what is held and then p, except for the last tailLength bytes. It does not copy a large p.
func (b *buffer) sendAllButTail(p []byte) error {
	if b.delivery == unsent {
		defer b.restoreHeader(b.sendStatus(len(b.held) + len(p) - tailLength))
	}
	if len(p) < tailLength {
		b.held = append(b.held, p...)
		return b.sendHeld(tailLength)
	}
	front, tail := p[:len(p)-tailLength], p[len(p)-tailLength:]
	err := b.sendHeld(0)
	if err == nil {
		_, err = b.original.Write(front)
	}
	b.held = append(b.held, tail...)
	return err
}

// sendHeld sends the status if that is still unsent, and what is held except for its last keep bytes.
func (b *buffer) sendHeld(keep int) error {
	n := max(0, len(b.held)-keep)
	if b.delivery == unsent {
		defer b.restoreHeader(b.sendStatus(n))
	}
	if n == 0 {
		return nil
	}
	_, err := b.original.Write(b.held[:n]) //nolint:gosec,nolintlint // The body is the handler's own. G705 fires only in some runs.
	b.held = append(b.held[:0], b.held[n:]...)
	return err
}

// sendStatus sends the status with the header as it was when the handler chose that. It returns the header as it
// has become since, with trailers and with changes that came too late, or nil if it is unchanged. following is the
// number of bytes that the caller writes next.
func (b *buffer) sendStatus(following int) (later http.Header) {
	b.noteSent()
	if header := b.original.Header(); !maps.EqualFunc(header, b.header, slices.Equal) {
		later = maps.Clone(header)
		replaceHeader(header, b.header)
	}
	beginsWithWrite := b.openedBy == byWrite && following > 0
	if beginsWithWrite && mustOmitStatus(b.original) {
		b.listener.announceOmittedStatus()
	} else {
		b.original.WriteHeader(b.status)
	}
	return later
}

// restoreHeader repeats what the handler has changed since it chose its status. It leaves the other fields alone, since
// a middleware outside, such as compression, may have changed them in its WriteHeader.
//
// It has to be called after the first Write, because some writers, such as gin's, send the header only then.
func (b *buffer) restoreHeader(later http.Header) {
	if later == nil {
		return
	}
	header := b.original.Header()
	for name := range b.header {
		if _, kept := later[name]; !kept {
			delete(header, name)
		}
	}
	for name, values := range later {
		if !slices.Equal(values, b.header[name]) {
			header[name] = values
		}
	}
}

func replaceHeader(h, by http.Header) {
	clear(h)
	maps.Copy(h, by)
}

func isInformational(status int) bool {
	return status < http.StatusOK && status != http.StatusSwitchingProtocols
}

func allowsBody(status int) bool {
	return status != http.StatusNoContent && status != http.StatusNotModified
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

// nowhere discards a response.
type nowhere struct{}

func (nowhere) Header() http.Header         { return http.Header{} }
func (nowhere) WriteHeader(int)             {}
func (nowhere) Write(p []byte) (int, error) { return len(p), nil }
