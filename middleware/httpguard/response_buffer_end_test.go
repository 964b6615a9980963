package httpguard_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// whole writes a response that has all that a client waits for, and sends it off.
func whole(size int, write func(w io.Writer, body []byte)) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(size))
		write(w, bytes.Repeat([]byte("x"), size))
		_ = http.NewResponseController(w).Flush()
	}
}

var wholes = map[string]http.HandlerFunc{
	"at once": whole(8<<10, func(w io.Writer, b []byte) { _, _ = w.Write(b) }),
	"in parts": whole(8<<10, func(w io.Writer, b []byte) {
		_, _ = w.Write(b[:5000])
		_, _ = w.Write(b[5000:])
	}),
	"copied":   whole(100<<10, func(w io.Writer, b []byte) { _, _ = io.Copy(w, bytes.NewReader(b)) }),
	"one byte": whole(1, func(w io.Writer, b []byte) { _, _ = w.Write(b) }),
	"no body":  whole(0, func(io.Writer, []byte) {}),
	"204": func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
		w.(http.Flusher).Flush()
	},
}

// A client takes what it has all of for a success, whatever becomes of the connection.
func TestAResponseIsCompleteOnlyIfTheLockWasHeldToItsEnd(t *testing.T) {
	for proto, start := range map[string]func(*testing.T, http.Handler) *httptest.Server{"HTTP/1.1": live, "HTTP/2": liveHTTP2} {
		for name, respond := range wholes {
			t.Run(proto+", "+name, func(t *testing.T) {
				t.Parallel()
				l := newLocks(t, guard.MaxHold(250*time.Millisecond))
				s := start(t, routed(byID(l), func(w http.ResponseWriter, r *http.Request) {
					respond(w, r)
					<-r.Context().Done()
				}))
				_, err := fetch(s, "/orders/42")
				require.Error(t, err)

				l.class = l.Class("order") // This response may take as long as it needs.
				n, err := fetch(start(t, routed(byID(l), respond)), "/orders/42")
				require.NoError(t, err)
				assert.True(t, l.free(t), "a client that has its answer meets no lock of its own")
				want, _ := fetch(start(t, respond), "/")
				assert.Equal(t, want, n)
			})
		}
	}
}

// fetch returns the size of a response; an error unless it is a complete success.
func fetch(s *httptest.Server, path string) (int64, error) {
	resp, err := s.Client().Get(s.URL + path)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 400 {
		return 0, errors.New(resp.Status)
	}
	return io.Copy(io.Discard, resp.Body)
}

func TestARecoveryOutsideMakesNoSuccessOfALostLease(t *testing.T) {
	for proto, start := range map[string]func(*testing.T, http.Handler) *httptest.Server{"HTTP/1.1": live, "HTTP/2": liveHTTP2} {
		for name, respond := range map[string]http.HandlerFunc{"small": ok, "flushed": func(w http.ResponseWriter, r *http.Request) {
			ok(w, r)
			w.(http.Flusher).Flush()
		}, "aborted": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }} {
			t.Run(proto+", "+name, func(t *testing.T) {
				l := newLocks(t)
				lostAtRelease(l)
				h := routed(byID(l), respond)
				s := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					defer func() { _ = recover() }()
					h.ServeHTTP(w, r)
				}))
				_, err := fetch(s, "/orders/42")
				assert.Error(t, err)
			})
		}
	}
}

func TestAHandlerIsToldWhenItWritesMoreThanItDeclared(t *testing.T) {
	s := live(t, routed(byID(newLocks(t)), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "2")
		_, err := io.WriteString(w, "ab")
		assert.NoError(t, err)
		_, err = io.WriteString(w, "c")
		assert.ErrorIs(t, err, http.ErrContentLength)
	}))
	n, err := fetch(s, "/orders/42")
	require.NoError(t, err)
	assert.EqualValues(t, 2, n)
}

func lostAtRelease(l *locks) {
	l.store.release = func(context.Context, guard.Lease) error { return guard.ErrLost }
}

// What the handler said of its own answer makes another one unreadable, or untrue.
func TestTheAnswerToALostLeaseHasNoHeadersOfTheHandler(t *testing.T) {
	l := newLocks(t)
	lostAtRelease(l)
	h := routed(byID(l), func(w http.ResponseWriter, _ *http.Request) {
		for _, name := range []string{"Content-Encoding", "Content-Length", "Etag", "Location", "Set-Cookie", "Vary"} {
			w.Header().Set(name, "7")
		}
		w.Header().Del("Server")
	})
	w, _ := serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept-Encoding")
		w.Header().Set("Server", "outer")
		h.ServeHTTP(w, r)
	}), get(t.Context(), "/orders/42"))
	assert.Equal(t, "lost", problemIn(t, w).Code)
	assert.Equal(t, http.Header{
		"Cache-Control": {"no-store"}, "Content-Type": {"application/problem+json"}, "Vary": {"Accept-Encoding"}, "Server": {"outer"},
	}, w.Header())
}

// Some frameworks answer for a handler that has returned an error, after it has returned.
func TestWhatAFrameworkWritesLate(t *testing.T) {
	for name, lost := range map[string]bool{"is no second body": true, "is the answer if there is no other": false} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			if lost {
				lostAtRelease(l)
			}
			var inner http.ResponseWriter
			h := routed(byID(l), func(w http.ResponseWriter, _ *http.Request) { inner = w })
			w, _ := serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				h.ServeHTTP(w, r)
				inner.Header().Set("Content-Length", "5")
				inner.WriteHeader(http.StatusNotFound)
				_, err := io.WriteString(inner, "error")
				assert.NoError(t, err)
			}), get(t.Context(), "/orders/42"))
			if lost {
				assert.Equal(t, "lost", problemIn(t, w).Code)
				assert.Empty(t, w.Header().Get("Content-Length"))
				return
			}
			assert.Equal(t, 404, w.Code)
			assert.Equal(t, "error", w.Body.String())
		})
	}
}
