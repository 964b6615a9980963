package httpguard_test

import (
	"bytes"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// lockedBuffer is where a server logs to.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func TestEveryWayOutOfAHandlerReleases(t *testing.T) {
	for name, tc := range map[string]struct {
		handler http.HandlerFunc
		status  int    // 0: the connection breaks off
		logged  string // by the server
	}{
		"plain":     {ok, 200, ""},
		"no write":  {func(http.ResponseWriter, *http.Request) {}, 200, ""},
		"redirect":  {func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/", http.StatusFound) }, 302, ""},
		"not found": {http.NotFound, 404, ""},
		"serve content": {func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "a.txt", time.Time{}, strings.NewReader("abc"))
		}, 200, ""},
		"stream": {func(w http.ResponseWriter, _ *http.Request) {
			for range 3 {
				_, _ = io.WriteString(w, "data: x\n\n")
				w.(http.Flusher).Flush()
			}
		}, 200, ""},
		"hijack": {func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := w.(http.Hijacker).Hijack()
			if assert.NoError(t, err) {
				_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
				_ = conn.Close()
			}
		}, 204, ""},
		"panic":  {func(http.ResponseWriter, *http.Request) { panic("a bug of the handler") }, 0, "a bug of the handler"},
		"abort":  {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, 0, ""},
		"Goexit": {func(http.ResponseWriter, *http.Request) { runtime.Goexit() }, 0, ""},
		"longer than the TTL": {func(_ http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
				assert.Fail(t, "the lease was lost")
			case <-time.After(1300 * time.Millisecond):
			}
		}, 200, ""},
		"the client leaves in the middle of its body": {func(_ http.ResponseWriter, r *http.Request) {
			_, err := io.ReadAll(r.Body)
			assert.Error(t, err)
		}, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t, guard.TTL(time.Second))
			var serverLog lockedBuffer
			s := httptest.NewUnstartedServer(routed(byID(l), tc.handler))
			s.Config.ErrorLog = log.New(&serverLog, "", 0)
			s.Start()
			defer s.Close()
			if strings.HasPrefix(name, "the client leaves") {
				conn, err := net.Dial("tcp", s.Listener.Addr().String())
				require.NoError(t, err)
				_, err = io.WriteString(conn, "POST /orders/42 HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\nhalf")
				require.NoError(t, err)
				eventually(t, "granted", func() bool { return l.seen.count(guard.Granted) == 1 })
				require.NoError(t, conn.Close())
			} else {
				client := s.Client()
				client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
				resp, err := client.Get(s.URL + "/orders/42")
				if tc.status == 0 {
					require.Error(t, err)
				} else {
					require.NoError(t, err)
					require.NoError(t, resp.Body.Close())
					assert.Equal(t, tc.status, resp.StatusCode)
				}
			}
			l.over(t)
			require.NoError(t, l.Close(t.Context()))
			if tc.logged == "" {
				assert.Empty(t, serverLog.String())
			} else {
				eventually(t, "logged", func() bool { return strings.Contains(serverLog.String(), tc.logged) })
			}
		})
	}
}

func TestAPanicOfTheHandlerKeepsItsStack(t *testing.T) {
	l := newLocks(t)
	var stack string
	recovery := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer func() {
				assert.Equal(t, errNetwork, recover())
				buf := make([]byte, 1<<16)
				stack = string(buf[:runtime.Stack(buf, false)])
			}()
			next.ServeHTTP(w, r)
		})
	}
	serve(recovery(routed(byID(l), handlerWithABug)), get(t.Context(), "/orders/42"))
	assert.Contains(t, stack, "handlerWithABug")
	assert.True(t, l.free(t))
}

func handlerWithABug(http.ResponseWriter, *http.Request) { panic(errNetwork) }
