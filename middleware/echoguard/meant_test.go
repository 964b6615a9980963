package echoguard_test

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// comparison is one request, sent with and without holdfast.
type comparison struct {
	request
	major      int
	stack, use string

	want, got answer
	without   map[request]answer
}

func (c *comparison) uses(middleware string) bool { return strings.Contains(c.use, middleware) }

// wantThatOf expects what another way gets without holdfast.
func (c *comparison) wantThatOf(way string) { c.want = c.without[request{c.method, c.path, way}] }

// allowMeantDifference has every difference that these requests may show. The package comment and httpguard's
// rules.md list them for users.
func (c *comparison) allowMeantDifference(t *testing.T) {
	idempotent := c.uses("idempotent")
	switch {
	case idempotent && c.way == "Flush":
		// Idempotent buffers the response.
		c.wantThatOf("Flush at the end")

	case idempotent && c.way == "Hijack":
		// It cannot store what goes over a hijacked connection.
		c.wantThatOf("no hijacking")

	case idempotent && strings.HasPrefix(c.way, "a panic after"):
		// It discards what a handler has written before a panic.
		c.wantThatOf("a panic")
	}
	switch {
	case idempotent && c.method == http.MethodPost && c.path != "/missing" && slices.Contains(unanswered, c.way):
		c.allowAnswerInsideIdempotent()

	case (idempotent || c.uses("lock")) && slices.Contains(revoked, c.way):
		// These are faults, and their success is still held back.
		assert.Equal(t, http.StatusInternalServerError, c.got.Status)
		assert.Contains(t, c.got.Body, `\"code\":\"lost\"`)
		assert.Equal(t, 1, strings.Count(c.got.Body, "{"), "one body: %s", c.got.Body)
		assert.False(t, c.got.Broken)
		c.want = c.got

	case c.way == "two answers" && strings.Contains(c.stack, "gzip-large"):
		// The first status counts. Without holdfast the last one does for as long as this Gzip holds the body back.
		assert.Contains(t, []int{c.want.Status, http.StatusBadRequest}, c.got.Status)
		assert.Equal(t, c.want.Body, c.got.Body)
		c.want = c.got

	case c.major == 5 && c.method == http.MethodHead && c.way == "JSON" && c.uses("track"):
		// AutoHandleHEAD reports the size of the body that it has dropped, but not through a wrapper outside Track.
		if c.got.Logged[0].Size == 0 {
			c.got.Logged[0].Size = c.want.Logged[0].Size
		}
	}
}

// revoked are the ways that return an error after a success.
var revoked = []string{"a stream that fails", "an error after a row", "an error after the answer"}

// unanswered are the ways that return an error and have written nothing.
var unanswered = []string{
	"an error", "an HTTPError", "an error to translate", "an error after a header", "an error after the field", "an error after a hook",
	"a missing file", "Bind that fails", "JSON that fails", "Render that fails",
}

// allowAnswerInsideIdempotent has what follows from calling the error handler there, before the middlewares outside
// have returned.
func (c *comparison) allowAnswerInsideIdempotent() {
	if c.way == "an error to translate" && strings.Contains(c.stack, "translate") {
		// The translation comes too late for the client, but not for the log.
		logged := c.want.Logged
		c.wantThatOf("an error")
		c.want.Logged = logged
	}
	// The logger can show the answer that was sent, where it would have guessed.
	c.want.Logged = slices.Clone(c.want.Logged)
	c.want.Logged[0].Size = c.got.Logged[0].Size
	if c.got.Logged[0].Status == c.got.Status {
		c.want.Logged[0].Status = c.got.Status
	}

	// The answer passes through the wrappers and hooks of those middlewares.
	c.want.Header = c.want.Header.Clone()
	if plain, compressed := strings.CutPrefix(c.got.Body, gzipOf); compressed {
		c.got.Body = plain
		c.got.Header.Del("Content-Encoding")
		c.got.Header["Content-Length"] = c.want.Header["Content-Length"]
	}
	if strings.Contains(c.stack, "stamp") || strings.Contains(c.stack, "wrapped") {
		c.want.Header.Set("Stamp", "failed")
	}
	if c.way == "an error after a hook" {
		c.want.Header.Set("Hook", strconv.Itoa(c.want.Status))
	}
}
