package httpguard_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestTheHandlerReadsTheBodyThatWasSent(t *testing.T) {
	const limit = 1000
	for proto, start := range map[string]func(*testing.T, http.Handler) *httptest.Server{"HTTP/1.1": live, "HTTP/2": liveHTTP2} {
		for _, size := range []int{0, 1, limit - 1, limit, limit + 1, 10 * limit} {
			for _, declared := range []bool{true, false} {
				t.Run(fmt.Sprint(proto, " ", size, " ", declared), func(t *testing.T) {
					sent := bytes.Repeat([]byte("0123456789"), size/10+1)[:size]
					length := int64(-1)
					if declared {
						length = int64(size)
					}
					s := start(t, routed(byID(newLocks(t), httpguard.ReadAhead(limit)), func(w http.ResponseWriter, r *http.Request) {
						assert.Equal(t, length, r.ContentLength)
						got, err := io.ReadAll(r.Body)
						assert.NoError(t, err)
						assert.Equal(t, sent, got)
						assert.NoError(t, r.Body.Close())
						if !declared {
							assert.Equal(t, "7", r.Trailer.Get("Sum"))
						}
						ok(w, r)
					}))
					r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+"/orders/42", bytes.NewReader(sent))
					require.NoError(t, err)
					if !declared {
						r.ContentLength, r.Body = -1, io.NopCloser(bytes.NewReader(sent))
						r.Trailer = http.Header{"Sum": {"7"}}
					}
					resp, err := s.Client().Do(r)
					require.NoError(t, err)
					require.NoError(t, resp.Body.Close())
					assert.Equal(t, 200, resp.StatusCode)
				})
			}
		}
	}
}

// pipes is a listener for connections in memory, so that a server's time-outs run in a bubble.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{Name: "bubble"} }

// connect serves h with time-outs, and returns connections to it.
func connect(t *testing.T, h http.Handler) func(request string) (net.Conn, wire) {
	s := &http.Server{Handler: h, ReadTimeout: time.Second, WriteTimeout: 20 * time.Second}
	p := make(pipes)
	go func() { _ = s.Serve(p) }()
	t.Cleanup(func() {
		close(p)
		_ = s.Close()
		synctest.Sleep(time.Second) // The server lingers for half of that on a connection whose body is incomplete.
	})
	return func(request string) (net.Conn, wire) {
		client, server := net.Pipe()
		p <- server
		_, err := io.WriteString(client, request)
		require.NoError(t, err)
		return client, wire{textproto.NewReader(bufio.NewReader(client))}
	}
}

const post4 = "POST /orders/42 HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\n"

func TestTheWaitDoesNotUseUpTheTimeToReadTheBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLocks(t)
		time.AfterFunc(3*time.Second, l.rival(t, time.Minute))
		conn, in := connect(t, routed(byID(l), func(w http.ResponseWriter, r *http.Request) {
			got, err := io.ReadAll(r.Body)
			assert.NoError(t, err)
			assert.Equal(t, "body", string(got))
		}))(post4 + "body")
		_, err := in.ReadMIMEHeaderAfter("HTTP/1.1 200 OK")
		assert.NoError(t, err)
		_ = conn.Close()
		require.NoError(t, l.Close(t.Context()))
	})
}

func TestAClientThatSendsNothingHoldsNoLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLocks(t)
		start := time.Now()
		conn, in := connect(t, routed(byID(l), unreached(t)))(post4 + "bo")
		synctest.Wait()
		assert.Zero(t, l.store.calls.Load())
		_, err := in.ReadMIMEHeaderAfter("HTTP/1.1 408 Request Timeout")
		assert.NoError(t, err)
		assert.Equal(t, time.Second, time.Since(start), "the server's ReadTimeout")
		_ = conn.Close()
	})
}

// The server cuts off a response that comes after its WriteTimeout, which began before the upload.
func TestTheWaitIsShorterByTheTimeOfTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLocks(t)
		l.rival(t, time.Minute)
		start := time.Now()
		conn, in := connect(t, routed(byID(l, httpguard.MaxWait(time.Minute)), unreached(t)))(post4)
		time.Sleep(900 * time.Millisecond)
		_, err := io.WriteString(conn, "body")
		require.NoError(t, err)
		_, err = in.ReadMIMEHeaderAfter("HTTP/1.1 409 Conflict")
		assert.NoError(t, err)
		assert.Equal(t, 10*time.Second, time.Since(start), "half of the WriteTimeout")
		_ = conn.Close()
		require.NoError(t, l.Close(t.Context()))
	})
}

// A handler that enters when the time to read is over could do nothing but fail.
func TestWhoHasYetToSendTheBodyWaitsForHalfOfTheReadTimeout(t *testing.T) {
	for name, body := range map[string]string{
		"large":                 "Content-Length: 100000\r\n\r\n",
		"large, length unknown": "Transfer-Encoding: chunked\r\n\r\n5\r\n01234\r\n",
		"asks first":            "Content-Length: 4\r\nExpect: 100-continue\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLocks(t)
				l.rival(t, time.Minute)
				start := time.Now()
				told := make(chan error)
				respond := httpguard.Respond(func(_ http.ResponseWriter, _ *http.Request, err error) { told <- err })
				conn, _ := connect(t, routed(byID(l, httpguard.ReadAhead(4), respond), unreached(t)))("POST /orders/42 HTTP/1.1\r\nHost: x\r\n" + body)
				assert.ErrorIs(t, <-told, guard.ErrHeld)
				assert.Equal(t, 500*time.Millisecond, time.Since(start))
				_ = conn.Close()
				require.NoError(t, l.Close(t.Context()))
			})
		})
	}
}

// The server has it by then, whoever reads.
func TestALargeBodyOverHTTP2WaitsLongerThanTheReadTimeout(t *testing.T) {
	l := newLocks(t)
	s := httptest.NewUnstartedServer(routed(byID(l), func(_ http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		assert.NoError(t, err)
		assert.EqualValues(t, 200<<10, n)
	}))
	s.Config.ReadTimeout = 500 * time.Millisecond
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	time.AfterFunc(time.Second, l.rival(t, time.Minute))
	resp, err := s.Client().Post(s.URL+"/orders/42", "", bytes.NewReader(make([]byte, 200<<10)))
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	assert.Equal(t, 200, resp.StatusCode)
}

func TestABodyThatCannotBeReadIsRefusedWithoutALock(t *testing.T) {
	var got error
	respond := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, err error) {
		got = err
		httpguard.Error(w, r, err)
	})
	for name, tc := range map[string]struct {
		body   string
		status string
	}{
		"too large for a limit outside": {"Content-Length: 11\r\n\r\n01234567890", "413 Request Entity Too Large"},
		"malformed":                     {"Transfer-Encoding: chunked\r\n\r\nzz\r\n", "400 Bad Request"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			s := live(t, http.MaxBytesHandler(routed(byID(l, respond), unreached(t)), 10))
			_, in := dial(t, s, "POST /orders/42 HTTP/1.1\r\nHost: x\r\n"+tc.body)
			_, err := in.ReadMIMEHeaderAfter("HTTP/1.1 " + tc.status)
			require.NoError(t, err)
			require.ErrorIs(t, got, httpguard.ErrBadRequest)
			var tooLarge *http.MaxBytesError
			assert.Equal(t, strings.HasPrefix(name, "too large"), errors.As(got, &tooLarge))
			assert.Zero(t, l.store.calls.Load())
		})
	}
}

func TestALargeBodyIsLeftToTheHandler(t *testing.T) {
	for name, tc := range map[string]struct {
		limit  int64
		length string
	}{
		"larger than the limit": {3, "4"},
		"no reading ahead":      {0, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			entered := make(chan struct{})
			s := live(t, routed(byID(l, httpguard.ReadAhead(tc.limit)), func(_ http.ResponseWriter, r *http.Request) {
				close(entered)
				_, _ = io.Copy(io.Discard, r.Body)
			}))
			conn, _ := dial(t, s, "POST /orders/42 HTTP/1.1\r\nHost: x\r\nContent-Length: "+tc.length+"\r\n\r\n")
			<-entered
			require.NoError(t, conn.Close())
			l.over(t)
		})
	}
}

func TestASmallBodyIsWholeAfterAFlush(t *testing.T) {
	s := live(t, routed(byID(newLocks(t)), func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		b, err := io.ReadAll(r.Body)
		assert.Equal(t, "body", string(b))
		assert.NoError(t, err)
	}))
	resp, err := s.Client().Post(s.URL+"/orders/42", "", strings.NewReader("body"))
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
}

func TestAVeryLargeBodyOverHTTP2IsNotWaitedWithForTooLong(t *testing.T) {
	l := newLocks(t)
	s := httptest.NewUnstartedServer(routed(byID(l), func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.Copy(io.Discard, r.Body)
		assert.NoError(t, err)
	}))
	s.Config.ReadTimeout = 500 * time.Millisecond
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	time.AfterFunc(time.Second, l.rival(t, time.Minute))
	resp, err := s.Client().Post(s.URL+"/orders/42", "", bytes.NewReader(make([]byte, 3<<20)))
	require.NoError(t, err)
	assert.Equal(t, 409, resp.StatusCode)
	require.NoError(t, resp.Body.Close())
}
