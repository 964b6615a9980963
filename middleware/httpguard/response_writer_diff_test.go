package httpguard_test

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// with makes a handler that sets a header, and then writes the parts; it flushes after a "\n".
func with(name, value string, status int, parts ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(name, value)
		if status > 0 {
			w.WriteHeader(status)
		}
		for _, p := range parts {
			_, _ = io.WriteString(w, p)
			if strings.HasSuffix(p, "\n") {
				w.(http.Flusher).Flush()
			}
		}
	}
}

// A response is what it is without the lock.
func TestAResponseIsAsWithoutTheLock(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.txt")
	require.NoError(t, os.WriteFile(file, bytes.Repeat([]byte("0123456789"), 20000), 0o600))
	behind := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "X-Sum")
		w.WriteHeader(http.StatusEarlyHints)
		b, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%d bytes", len(b))
		w.Header().Set("X-Sum", "1")
	}))
	t.Cleanup(behind.Close) // The subtests run after this function has returned.
	to, err := url.Parse(behind.URL)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	// Closing any httptest.Server closes the idle connections of http.DefaultTransport. A connection becomes idle just
	// before it delivers a response without a body, so a parallel subtest could break the proxy's HEAD request.
	proxy.Transport = behind.Client().Transport
	for name, h := range map[string]http.Handler{
		"small":                  with("A", "b", 0, "x", "y"),
		"nothing":                with("A", "b", 0),
		"a status":               with("A", "b", 404, "x"),
		"204":                    with("A", "b", 204, "x"),
		"304":                    with("Etag", `"a"`, 304),
		"flushed":                with("A", "b", 0, "x\n", "y"),
		"declared":               with("Content-Length", "4", 0, "x\n", "yz"),
		"too short":              with("Content-Length", "9", 0, "x\n", "yz"),
		"too long":               with("Content-Length", "2", 0, "x", "yz"),
		"too long, then fitting": with("Content-Length", "2", 0, "x", "yz", "!"),
		"large at once":          with("A", "b", 0, strings.Repeat("x", 100_000)),
		"large at last":          with("A", "b", 0, "x", strings.Repeat("y", 100_000)),
		"large":                  with("A", "b", 0, strings.Repeat("x", 50000), strings.Repeat("y", 50000), "z"),
		"one by one":             with("A", "b", 0, strings.Split(strings.Repeat("xyz", 30000), "")...),
		"the last answer":        with("Connection", "close", 0, "x"),
		"a file":                 http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) }),
		"a proxy":                proxy,
		"headers too late": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusAccepted)
			w.Header().Set("A", "b")
			w.Header().Set(http.TrailerPrefix+"C", "d")
		}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			locked := routed(byID(newLocks(t)), h.ServeHTTP)
			tracked := httpguard.Track(inMemory(t))(h)
			for _, request := range []string{"GET", "HEAD", "POST", "GET\r\nRange: bytes=5-9", "GET\r\nRange: bytes=500000-"} {
				method, more, _ := strings.Cut(request, "\r\n")
				request = fmt.Sprintf("%s /orders/42 HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 4\r\n%s\r\n\r\nbody", method, more)
				if more == "" {
					request = strings.Replace(request, "\r\n\r\n\r\n", "\r\n\r\n", 1)
				}
				want := wireOf(t, h, request)
				require.NotContains(t, want, "Bad Gateway", "the proxy has to reach its server")
				assert.Equal(t, want, wireOf(t, locked, request), request)
				assert.Equal(t, want, wireOf(t, tracked, request), request)
			}
		})
	}
}

// wireOf is what h answers over a connection that ends then.
func wireOf(t *testing.T, h http.Handler, request string) string {
	t.Helper()
	s := httptest.NewServer(h)
	defer s.Close()
	c, err := net.Dial("tcp", s.Listener.Addr().String())
	require.NoError(t, err)
	defer c.Close()
	_, err = io.WriteString(c, request)
	require.NoError(t, err)
	method, _, _ := strings.Cut(request, " ")
	var hints int
	for in := bufio.NewReader(c); ; hints++ {
		resp, err := http.ReadResponse(in, &http.Request{Method: method})
		require.NoError(t, err)
		if resp.StatusCode < 200 {
			continue
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		resp.Header.Del("Date")
		return fmt.Sprint(hints, resp.Status, resp.Header, resp.ContentLength, resp.Trailer, len(body), crc32.ChecksumIEEE(body), err)
	}
}
