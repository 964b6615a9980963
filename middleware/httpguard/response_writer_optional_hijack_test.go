package httpguard_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHijackSendsTheStatusThatWasWritten(t *testing.T) {
	for status, line := range map[int]string{101: "101 Switching Protocols", 200: "200 OK", 204: "204 No Content"} {
		s := live(t, routed(byID(newLocks(t)), func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Upgrade", "echo")
			w.WriteHeader(status)
			if conn, _, err := http.NewResponseController(w).Hijack(); assert.NoError(t, err) {
				_ = conn.Close()
			}
		}))
		_, in := dial(t, s, "GET /orders/42 HTTP/1.1\r\nHost: x\r\n\r\n")
		head, err := in.ReadMIMEHeaderAfter("HTTP/1.1 " + line)
		require.NoError(t, err)
		assert.Equal(t, "echo", head.Get("Upgrade"))
	}
}

func TestAnUnsupportedHijackLeavesTheResponseBuffered(t *testing.T) {
	l, rec := newLocks(t), httptest.NewRecorder()
	lostAtRelease(l)
	routed(byID(l), func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusOK)
		_, _, err := http.NewResponseController(w).Hijack()
		assert.ErrorIs(t, err, http.ErrNotSupported)
	}).ServeHTTP(rec, get(t.Context(), "/orders/42"))
	assert.Equal(t, "lost", problemIn(t, rec).Code)
}
