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
// The body begins that long after the headers.
func oneConnection(t *testing.T, server *http.Server) (upload func(size int, after time.Duration) int) {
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
	return func(size int, after time.Duration) int {
		body := io.MultiReader(pauseOf(after), bytes.NewReader(make([]byte, size)))
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://shop/orders/42", body)
		request.ContentLength = int64(size)
		response, err := conn.RoundTrip(request)
		if !assert.NoError(t, err) {
			return 0
		}
		defer response.Body.Close()
		return response.StatusCode
	}
}

// pauseOf is a reader that ends after that time, without data.
type pauseOf time.Duration

func (p pauseOf) Read([]byte) (int, error) {
	time.Sleep(time.Duration(p))
	return 0, io.EOF
}

func storeUpload(w http.ResponseWriter, r *http.Request) {
	time.Sleep(10 * time.Millisecond) // The other uploads arrive meanwhile.
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

// The streams of a connection race for its window, and a holder that wins each time gets through with any settings.
// So the first request sends its body only after the others have sent all that they can, which is the worst order.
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
				uploads.Go(func() { statuses[0] = upload(size, time.Millisecond) })
				synctest.Wait()
				for i := 1; i < tc.uploads; i++ {
					uploads.Go(func() { statuses[i] = upload(size, 0) })
				}
				uploads.Wait()
				if tc.stall {
					assert.Equal(t, http.StatusOK, statuses[0], "the holder goes on once the others have given up")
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
			assert.Equal(t, want, oneConnection(t, server)(size, 0))
			require.NoError(t, l.Close(t.Context()))
		})
	}
}
