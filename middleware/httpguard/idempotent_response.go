package httpguard

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"
)

// response is what a handler did to its ResponseWriter. It is a stored format.
type response struct {
	Status  int            `json:"status"`
	Header  []headerChange `json:"header,omitempty"`
	Body    []byte         `json:"body,omitempty"`
	Trailer []headerChange `json:"trailer,omitempty"`
	Flushed bool           `json:"flushed,omitempty"` // Undeclared trailers need the chunking that Flush causes.
}

// headerChange is what the handler did to one header. Storing only that lets outer middleware give
// each replay its own request id or CORS headers. It holds bytes because headers need not be UTF-8.
type headerChange struct {
	Name   []byte   `json:"name"`
	Values [][]byte `json:"values,omitempty"`
	Append bool     `json:"append,omitempty"`
}

func headerChanges(before, after http.Header) (changes []headerChange) {
	for name := range before {
		if _, kept := after[name]; !kept {
			changes = append(changes, headerChange{Name: []byte(name)})
		}
	}
	for name, values := range after {
		old, existed := before[name]
		if existed && slices.Equal(old, values) || strings.EqualFold(strings.TrimPrefix(name, http.TrailerPrefix), "Set-Cookie") {
			continue
		}
		change := headerChange{Name: []byte(name)}
		if existed && len(old) < len(values) && slices.Equal(old, values[:len(old)]) {
			change.Append, values = true, values[len(old):]
		}
		for _, v := range values {
			change.Values = append(change.Values, []byte(v))
		}
		changes = append(changes, change)
	}
	return changes
}

func applyChanges(h http.Header, changes []headerChange) {
	for _, change := range changes {
		var values []string
		if change.Append {
			values = slices.Clone(h[string(change.Name)])
		}
		for _, v := range change.Values {
			values = append(values, string(v))
		}
		h[string(change.Name)] = values
	}
}

const replayedHeader = "Idempotent-Replayed"

// explicitStatus marks a stored 200 that has a body and no Content-Type, and that began with WriteHeader or Flush. Its
// replay must call WriteHeader too, or it could get a detected type that the first response lacked.
//
// The stored format has no field for this fact, so the mark is a header change that deletes Idempotent-Replayed. That
// has no effect in any release, because each sets this header after it has applied the changes.
var explicitStatus = headerChange{Name: []byte(replayedHeader)}

func isExplicitStatus(change headerChange) bool {
	return string(change.Name) == replayedHeader && len(change.Values) == 0
}

// mayBeginWithWrite reports whether Write alone would send the status of r.
func (r *response) mayBeginWithWrite() bool { return r.Status == http.StatusOK && len(r.Body) > 0 }

func (r *response) replay(ctx context.Context, w http.ResponseWriter) {
	applyChanges(w.Header(), r.Header)
	w.Header().Set(replayedHeader, "true")
	beganWithWrite := r.mayBeginWithWrite() && !slices.ContainsFunc(r.Header, isExplicitStatus)
	if beganWithWrite && mustOmitStatus(w) {
		noteStatusOmitted(ctx, w)
	} else {
		w.WriteHeader(r.Status)
	}
	if len(r.Body) > 0 { // The compression of echo and gin takes an empty Write for a body.
		_, _ = w.Write(r.Body) //nolint:gosec,nolintlint // The body is the handler's own. G705 fires only in some runs.
	}
	applyChanges(w.Header(), r.Trailer)
	if r.Flushed {
		_ = http.NewResponseController(w).Flush()
	}
}

// capture is the handler's ResponseWriter. It has no Unwrap, so that nothing can be written past it.
type capture struct {
	out     writer
	before  http.Header
	flushed bool
}

func newCapture(w http.ResponseWriter, r *http.Request) *capture {
	c := &capture{before: w.Header().Clone()}
	c.out.wrap(w, r, underIdempotent)
	return c
}

func (c *capture) Header() http.Header    { return c.out.Header() }
func (c *capture) WriteHeader(status int) { c.out.WriteHeader(status) }

// Write hides the errors of the connection, or a client that hangs up would stop the handler half-way.
func (c *capture) Write(p []byte) (int, error) {
	n, err := c.out.Write(p)
	if accepted := n == len(p); accepted && c.out.buffer.delivery != unsent {
		return n, nil
	}
	return n, err
}

// Flush fixes the status and headers, but sends nothing yet.
func (c *capture) Flush() {
	c.out.beginBody(byFlush)
	c.flushed = true
}

// SetWriteDeadline lets a slow handler extend the server's WriteTimeout.
func (c *capture) SetWriteDeadline(t time.Time) error {
	return http.NewResponseController(c.out.buffer.original).SetWriteDeadline(t)
}

// SetReadDeadline has nothing to limit, since the body has been read.
func (*capture) SetReadDeadline(time.Time) error { return nil }

// EnableFullDuplex has nothing to change, since the body can be read at any time.
func (*capture) EnableFullDuplex() error { return nil }

// chosen returns the handler's status, and the header as it was at that moment.
func (c *capture) chosen() (int, http.Header) {
	if c.out.buffer.status == 0 {
		return http.StatusOK, c.Header()
	}
	return c.out.buffer.status, c.out.buffer.header
}

// response returns nil if the body has outgrown the buffer.
func (c *capture) response() *response {
	if c.out.buffer.delivery != unsent {
		return nil
	}
	status, header := c.chosen()
	r := &response{
		Status: status, Body: slices.Clone(c.out.buffer.held), Flushed: c.flushed,
		Header: headerChanges(c.before, header), Trailer: headerChanges(header, c.Header()),
	}
	if r.mayBeginWithWrite() && needsDetection(header) && c.out.buffer.openedBy != byWrite {
		r.Header = append(r.Header, explicitStatus)
	}
	return r
}

func (c *capture) send() {
	c.out.buffer.end()
	if c.flushed {
		_ = c.out.FlushError() // The client may be gone.
	}
}
