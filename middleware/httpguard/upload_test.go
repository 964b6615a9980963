package httpguard_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// smallWindows are the manual's settings. The windows of all streams fit into that of their connection.
func smallWindows(server *http.Server) {
	server.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: 60, MaxReceiveBufferPerStream: 64 << 10, MaxReceiveBufferPerConnection: 4_000_000}
}

// oneConnection serves HTTP/2 without a network, and returns a function that uploads size bytes and returns the status.
func oneConnection(t *testing.T, server *http.Server) (upload func(size int) int) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	server.Protocols = &protocols
	listener := make(pipes)
	go func() { _ = server.Serve(listener) }()
	transport := &http.Transport{Protocols: &protocols, DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		listener <- far
		return near, nil
	}}
	conn, err := transport.NewClientConn(t.Context(), "http", "shop:80")
	require.NoError(t, err)
	t.Cleanup(func() {
		close(listener)
		_, _ = conn.Close(), server.Close()
	})
	synctest.Wait() // The client has the server's settings then.
	return func(size int) int {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://shop/orders/42", bytes.NewReader(make([]byte, size)))
		response, err := conn.RoundTrip(request)
		if !assert.NoError(t, err) {
			return 0
		}
		defer response.Body.Close()
		return response.StatusCode
	}
}

func storeUpload(w http.ResponseWriter, r *http.Request) {
	time.Sleep(10 * time.Millisecond) // The other uploads arrive meanwhile.
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func TestUploadsOnOneHTTP2ConnectionTakeTurnsWithTheManualsSettings(t *testing.T) {
	const size = 2 << 20
	for name, tc := range map[string]struct {
		uploads int
		server  func(*http.Server)
		opts    []httpguard.Option
		stall   bool
	}{
		"the defaults":  {uploads: 3, server: func(*http.Server) {}, stall: true},
		"ReadAhead":     {uploads: 3, server: func(*http.Server) {}, opts: []httpguard.Option{httpguard.ReadAhead(size)}},
		"small windows": {uploads: 60, server: smallWindows},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLocks(t)
				server := &http.Server{Handler: routed(byID(l, tc.opts...), storeUpload), ReadHeaderTimeout: time.Minute}
				tc.server(server)
				upload := oneConnection(t, server)
				statuses := make([]int, tc.uploads)
				var uploads sync.WaitGroup
				for i := range statuses {
					uploads.Go(func() { statuses[i] = upload(size) })
				}
				uploads.Wait()
				if tc.stall {
					assert.Contains(t, statuses, http.StatusConflict)
				} else {
					assert.Equal(t, slices.Repeat([]int{http.StatusOK}, tc.uploads), statuses)
				}
				require.NoError(t, l.Close(t.Context()))
			})
		})
	}
}

// The client cannot send such a body during the wait, so the handler needs part of the ReadTimeout to read it.
func TestOnlyABodyThatExceedsTheServersWindowShortensTheWait(t *testing.T) {
	for size, want := range map[int]int{64 << 10: http.StatusOK, 64<<10 + 1: http.StatusConflict} {
		synctest.Test(t, func(t *testing.T) {
			l := newLocks(t)
			time.AfterFunc(3*time.Second, l.rival(t, time.Minute))
			server := &http.Server{Handler: routed(byID(l, httpguard.ReadAhead(0)), storeUpload), ReadTimeout: 2 * time.Second}
			smallWindows(server)
			assert.Equal(t, want, oneConnection(t, server)(size))
			require.NoError(t, l.Close(t.Context()))
		})
	}
}
