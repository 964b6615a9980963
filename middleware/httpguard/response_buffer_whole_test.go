package httpguard_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var protocols = map[string]func(*testing.T, http.Handler) *httptest.Server{"HTTP/1.1": live, "HTTP/2": liveHTTP2}

// swallow is a recovery that lets nothing pass, as gin's does with http.ErrAbortHandler.
func swallow(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { _ = recover() }()
		next.ServeHTTP(w, r)
	})
}

func TestADecoderTakesNoLostLeaseForASuccess(t *testing.T) {
	for proto, start := range protocols {
		t.Run(proto, func(t *testing.T) {
			l := newLocks(t)
			lostAtRelease(l)
			s := start(t, routed(byID(l), func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(strings.Repeat("paid", 30000)) //nolint:errchkjson // The client shows what became of it.
			}))
			resp, err := s.Client().Get(s.URL + "/orders/42")
			require.NoError(t, err)
			defer resp.Body.Close()
			var answer string
			assert.Error(t, json.NewDecoder(resp.Body).Decode(&answer), resp.Status)
		})
	}
}

func TestARecoveryOutsideATimeoutHandlerMakesNoSuccessOfALostLease(t *testing.T) {
	for proto, start := range protocols {
		t.Run(proto, func(t *testing.T) {
			l := newLocks(t)
			lostAtRelease(l)
			s := start(t, swallow(http.TimeoutHandler(routed(byID(l), ok), time.Minute, "too late")))
			_, err := fetch(s, "/orders/42")
			assert.Error(t, err)
		})
	}
}

func TestARecoveryOutsideKeepsAnAnswerWhole(t *testing.T) {
	h := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "4")
		_, _ = io.WriteString(w, "done")
		panic("a bug in the clean-up")
	}
	for name, h := range map[string]http.Handler{"plain": http.HandlerFunc(h), "locked": routed(byID(newLocks(t)), h)} {
		t.Run(name, func(t *testing.T) {
			_, err := fetch(live(t, swallow(h)), "/orders/42")
			assert.NoError(t, err)
		})
	}
}

func TestAHEADOfAStreamIsAnsweredAtOnce(t *testing.T) {
	stream := func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
		case <-time.After(2 * time.Second):
		}
	}
	for name, h := range map[string]http.Handler{"plain": http.HandlerFunc(stream), "locked": routed(byID(newLocks(t)), stream)} {
		t.Run(name, func(t *testing.T) {
			s := live(t, h)
			start := time.Now()
			resp, err := s.Client().Head(s.URL + "/orders/42")
			require.NoError(t, err)
			_ = resp.Body.Close()
			assert.Less(t, time.Since(start), time.Second)
		})
	}
}

func TestAHEADSucceedsOnlyIfTheLockWasHeldToItsEnd(t *testing.T) {
	l := newLocks(t)
	lostAtRelease(l)
	s := liveHTTP2(t, routed(byID(l), wholes["at once"]))
	resp, err := s.Client().Head(s.URL + "/orders/42")
	if err == nil {
		_ = resp.Body.Close()
		assert.Equal(t, 500, resp.StatusCode)
	}
}
