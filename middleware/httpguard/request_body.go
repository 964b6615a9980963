package httpguard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/holdfast-go/holdfast/guard"
)

// ReadAhead sets up to which size, in bytes, a request's body is read before the request waits
// for the lock: 0 or more, default 64 KiB. A larger body has [further limits]. Pass 0 if
// the handler has to answer while its client is still sending the body. ReadAhead panics if limit is negative.
//
// [JSON] and [Idempotent] have to read the whole body, so they refuse a larger one with 413. Their default is 1 MiB.
//
// [further limits]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md#request-bodies
func ReadAhead(limit int64) Option {
	if limit < 0 {
		panic(fmt.Sprintf("httpguard: ReadAhead(%d): want 0 or more", limit))
	}
	return func(m *route) { m.ahead = limit }
}

// wholeBodyLimit is the default of [ReadAhead] for the middlewares that need the whole body.
const wholeBodyLimit = 1 << 20

// defaultWindow is how much of a body net/http takes in over HTTP/2 before anybody reads it.
const defaultWindow = 1 << 20

// arrivesOnlyIfRead reports whether the client cannot send all of the body while the request waits.
func arrivesOnlyIfRead(r *http.Request) bool {
	if r.ProtoMajor == 1 {
		return true
	}
	window := defaultWindow
	s, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if s != nil && s.HTTP2 != nil && s.HTTP2.MaxReceiveBufferPerStream > 0 {
		window = min(window, s.HTTP2.MaxReceiveBufferPerStream)
	}
	return r.ContentLength > int64(window)
}

// buffered is a body that has been read to its end.
type buffered struct {
	bytes.Reader
	data []byte
}

func newBuffered(data []byte) *buffered { return &buffered{*bytes.NewReader(data), data} }

func (*buffered) Close() error { return nil }

func bodyOf(data []byte) io.ReadCloser {
	if len(data) == 0 {
		return http.NoBody
	}
	return newBuffered(data)
}

// rewound returns body from its start if all of it is in memory, and otherwise as it is.
func rewound(body io.ReadCloser) io.ReadCloser {
	if b, ok := body.(*buffered); ok {
		return newBuffered(b.data)
	}
	return body
}

// brokenBody returns head and then err, so that the part of a body that has arrived does not pass for the whole.
func brokenBody(head []byte, err error) io.ReadCloser {
	return io.NopCloser(io.MultiReader(bytes.NewReader(head), failingReader{err}))
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// readAhead returns the body for the handler, of which up to limit bytes are in memory, and
// whether the handler will have to wait for the rest. With an error it returns a [brokenBody].
func readAhead(r *http.Request, limit int64) (body io.ReadCloser, more bool, err error) {
	if r.Body == nil || r.Body == http.NoBody {
		return r.Body, false, nil
	}
	if limit == 0 || r.ContentLength > limit ||
		r.Header.Get("Expect") != "" || // the client sends it when it is asked to
		r.ContentLength < 0 && r.ProtoMajor > 1 { // may be one half of a conversation
		return r.Body, arrivesOnlyIfRead(r), nil
	}
	// One byte more, since net/http watches the connection only after the end was seen.
	in := bytes.NewBuffer(make([]byte, 0, max(r.ContentLength, 0)+bytes.MinRead))
	_, err = in.ReadFrom(io.LimitReader(r.Body, limit+1))
	head := in.Bytes()
	if err != nil {
		return brokenBody(head, err), false, unreadable(r, err)
	}
	if int64(len(head)) <= limit {
		return newBuffered(head), false, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), r.Body), r.Body}, arrivesOnlyIfRead(r), nil
}

// readWhole reads a body of up to limit bytes for the function called middleware. With an error it returns what has arrived.
func readWhole(w http.ResponseWriter, r *http.Request, limit int64, middleware string) (data []byte, err error) {
	if r.Body != nil {
		data, err = io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	}
	if wasConsumed(r, data, err) {
		return data, consumedError(middleware)
	}
	return data, err
}

func unreadable(r *http.Request, err error) error {
	var tooLarge *http.MaxBytesError
	switch {
	case errors.Is(err, guard.ErrInvalid): // The program has consumed the body.
		return err
	case errors.As(err, &tooLarge):
		return &lackError{http.StatusRequestEntityTooLarge, "the body is too large", err}
	case errors.Is(err, os.ErrDeadlineExceeded): // the server's ReadTimeout, which also ends the context
		return &lackError{http.StatusRequestTimeout, "the body did not arrive in time", err}
	case r.Context().Err() != nil:
		return r.Context().Err()
	}
	return &lackError{http.StatusBadRequest, "the body is incomplete or malformed", err}
}
