package routers_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// comparison is one request, sent with and without holdfast.
type comparison struct {
	request
	stack
	guarding

	want, got answer
	without   map[request]answer
}

// wantThatOf expects what another way gets without holdfast.
func (c *comparison) wantThatOf(way string) { c.want = c.without[request{c.method, c.path, way}] }

// buffersBeforeTheConnection reports whether a middleware buffers the response and can reach the connection, which
// http.TimeoutHandler hides.
func (c *comparison) buffersBeforeTheConnection() bool {
	return (c.lock || c.idempotent) && !strings.Contains(c.order, "timeout")
}

// allowMeantDifference has every difference that these requests may show. The comment of httpguard lists them for users.
func (c *comparison) allowMeantDifference(t *testing.T) {
	switch {
	case c.idempotent && c.way == "Flush":
		// Idempotent buffers the response.
		c.wantThatOf("Flush at the end")

	case c.idempotent && c.way == "Hijack":
		// It cannot store what goes over a hijacked connection.
		c.wantThatOf("no hijacking")

	case c.idempotent && strings.HasPrefix(c.way, "a panic after"):
		// It discards what a handler has written before a panic.
		c.wantThatOf("a panic")

	case c.way == "ErrAbortHandler" && c.buffersBeforeTheConnection():
		// The response breaks off even if a recovery swallows the panic, and the logger sees nothing of what was buffered.
		assert.True(t, c.got.Broken, "%v", c.guarding)
		c.want = c.got
	}
}
