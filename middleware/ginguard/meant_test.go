package ginguard_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// comparison is one request, sent with and without holdfast.
type comparison struct {
	request
	stack, use string
	http2      bool

	want, got answer
	without   map[request]answer
}

func (c *comparison) uses(middleware string) bool { return strings.Contains(c.use, middleware) }

// wantThatOf expects what another way gets without holdfast.
func (c *comparison) wantThatOf(way string) { c.want = c.without[request{c.method, c.path, way}] }

// standsInsideGzip reports whether any of the middlewares has gzip's writer outside it.
func (c *comparison) standsInsideGzip() bool {
	_, inside, compressed := strings.Cut(c.stack, "gzip")
	onTheRoute := c.uses("lock") || c.uses("idempotent")
	return compressed && (onTheRoute || c.uses("track") && strings.Contains(inside, "track"))
}

// allowMeantDifference has every difference that these requests may show. The package comment and httpguard's
// rules.md list them for users.
func (c *comparison) allowMeantDifference(t *testing.T) {
	idempotent := c.uses("idempotent")
	switch {
	case idempotent && (c.way == "Flush" || c.way == "Stream"):
		// Idempotent buffers the response.
		c.wantThatOf("Flush at the end")

	case idempotent && c.way == "Hijack":
		// It cannot store what goes over a hijacked connection.
		c.wantThatOf("no hijacking")

	case idempotent && strings.HasPrefix(c.way, "a panic after"):
		// It discards what a handler has written before a panic.
		c.wantThatOf("a panic")

	case idempotent && c.way == "a body that is short":
		// It does not send a body that is shorter than its Content-Length.
		assert.Equal(t, http.StatusInternalServerError, c.got.Status)
		assert.Equal(t, 1, strings.Count(c.got.Body, "{"), "one body: %s", c.got.Body)
		assert.Contains(t, c.got.Logged.Errors, errDeclined.Error())
		c.want = c.got

	case c.use != "skip" && c.way == "ErrAbortHandler":
		// The response breaks off, as the handler has asked. gin's recovery alone completes it.
		assert.True(t, c.got.Broken, "%v with %s", c.request, c.use)
		assert.Equal(t, c.want.Logged.Errors, c.got.Logged.Errors)
		c.want = c.got

	case c.method == http.MethodHead && c.way == "a large body":
		// New drops most of a large body that the server will not send, so the logger counts fewer bytes.
		if c.uses("lock") {
			assert.LessOrEqual(t, c.got.Logged.Size, 64<<10)
			c.want.Logged.Size = c.got.Logged.Size
		}
		// Over HTTP/2 the writes of such a body race with the end of the stream, also without holdfast.
		if c.http2 {
			c.want.Logged = c.got.Logged
		}

	case (idempotent || c.uses("lock")) && c.way == "500 after a row":
		// That is a fault, and the success is still held back.
		assert.Equal(t, http.StatusInternalServerError, c.got.Status)
		assert.Equal(t, http.StatusInternalServerError, c.got.Logged.Status)
		assert.Contains(t, c.got.Body, `\"code\":\"lost\"`)
		assert.NotContains(t, c.got.Body, "row")
		c.want = c.got

	case c.standsInsideGzip() && c.way == "500 after a row":
		// gzip would take the late status for the real one, and leave its stream unfinished.
		assert.Equal(t, http.StatusOK, c.got.Status)
		assert.Contains(t, []string{`gzip of "row"`, `"row"`}, c.got.Body)
		c.want = c.got

	case c.standsInsideGzip() && (c.way == "SSEvent" || c.way == "two answers" || c.way == "Bind and an answer"):
		// gzip's writer reports the last status that it was given, even -1. From us it gets only the one that is sent.
		if c.got.Logged.Status == c.want.Status {
			c.want.Logged.Status = c.want.Status
		}
	}
}
