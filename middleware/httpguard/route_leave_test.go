package httpguard_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// Users hang up after a moment; what they asked for must not be done after that,
// and nobody waits behind them.
func TestClientsThatLeaveMakeRoomForThoseWhoStay(t *testing.T) {
	for name, pick := range map[string]func(*memstore.Store) guard.Store{
		"exclusive": func(s *memstore.Store) guard.Store { return s },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLocks(t)
				l.store.Store = pick(l.store.Store.(*memstore.Store))
				start := time.Now()
				time.AfterFunc(3*time.Second, l.rival(t, time.Minute))
				ran := 0
				h := routed(byID(l), func(http.ResponseWriter, *http.Request) {
					ran++
					assert.Equal(t, 3*time.Second, time.Since(start), "entered when the rival left")
				})
				var left sync.WaitGroup
				for range 100 {
					ctx, leave := context.WithTimeoutCause(t.Context(), time.Minute, nil)
					time.AfterFunc(500*time.Millisecond, leave)
					left.Go(func() {
						w, _ := serve(h, get(ctx, "/orders/42"))
						assert.Equal(t, 499, w.Code)
						assert.Equal(t, 500*time.Millisecond, time.Since(start))
					})
				}
				left.Wait()
				time.Sleep(1500 * time.Millisecond)
				w, _ := serve(h, get(t.Context(), "/orders/42"))
				assert.Equal(t, 200, w.Code)
				assert.Equal(t, 1, ran)
				assert.True(t, l.free(t))
				require.NoError(t, l.Close(t.Context()))
			})
		})
	}
}

// What net/http notices of a client that has left depends on protocol and body;
// it is why waiting has a limit of its own.
func TestWhichClientsAreSeenToLeave(t *testing.T) {
	drain := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(io.Discard, r.Body)
			assert.NoError(t, err)
			next.ServeHTTP(w, r)
		})
	}
	none := func(next http.Handler) http.Handler { return next }
	large := strings.Repeat("x", 70_000)
	for name, tc := range map[string]struct {
		request string
		outer   func(http.Handler) http.Handler
		wait    time.Duration
		want    string
	}{
		"no body":               {"GET /orders/42 HTTP/1.1\r\nHost: x\r\n\r\n", none, time.Minute, guard.ResultCanceled},
		"small body":            {"POST /orders/42 HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nbody", none, time.Minute, guard.ResultCanceled},
		"chunked body":          {"POST /orders/42 HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n", none, time.Minute, guard.ResultCanceled},
		"chunked body of 64 KB": {"POST /orders/42 HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n10000\r\n" + large[:64<<10] + "\r\n0\r\n\r\n", none, time.Minute, guard.ResultCanceled},
		"body was read":         {"POST /orders/42 HTTP/1.1\r\nHost: x\r\nContent-Length: 70000\r\n\r\n" + large, drain, time.Minute, guard.ResultCanceled},
		"large body":            {"POST /orders/42 HTTP/1.1\r\nHost: x\r\nContent-Length: 70000\r\n\r\n" + large, none, 300 * time.Millisecond, guard.ResultTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			l.rival(t, time.Minute)
			s := live(t, tc.outer(routed(byID(l, httpguard.MaxWait(tc.wait)), unreached(t))))
			conn, err := net.Dial("tcp", s.Listener.Addr().String())
			require.NoError(t, err)
			_, err = io.WriteString(conn, tc.request)
			require.NoError(t, err)
			eventually(t, "waiting", func() bool { return l.seen.count(guard.Waiting) == 1 })
			require.NoError(t, conn.Close())
			eventually(t, "ended", func() bool { n, _ := l.seen.ended(); return n == 1 })
			_, o := l.seen.ended()
			assert.Equal(t, tc.want, o.Result)
		})
	}
	t.Run("unread body, HTTP/2", func(t *testing.T) {
		l := newLocks(t)
		l.rival(t, time.Minute)
		s := liveHTTP2(t, routed(byID(l, httpguard.MaxWait(time.Minute)), unreached(t)))
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		body, feed := io.Pipe()
		defer feed.Close()
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/orders/42", body)
		require.NoError(t, err)
		failed := make(chan error)
		go func() {
			resp, err := s.Client().Do(r)
			if err == nil {
				_ = resp.Body.Close()
			}
			failed <- err
		}()
		eventually(t, "waiting", func() bool { return l.seen.count(guard.Waiting) == 1 })
		leave()
		require.ErrorIs(t, <-failed, context.Canceled)
		eventually(t, "ended", func() bool { n, _ := l.seen.ended(); return n == 1 })
		_, o := l.seen.ended()
		assert.Equal(t, guard.ResultCanceled, o.Result)
	})
}

func TestAClientThatLeavesInTheMiddleOfASmallBodyIsNoBadRequest(t *testing.T) {
	l := newLocks(t)
	told := make(chan error, 1)
	s := live(t, routed(byID(l, httpguard.Respond(func(_ http.ResponseWriter, _ *http.Request, err error) { told <- err })), unreached(t)))
	conn, _ := dial(t, s, post4+"bo")
	require.NoError(t, conn.Close())
	assert.Equal(t, context.Canceled, <-told)
	assert.Zero(t, l.store.calls.Load())
}

// An empty reply would be a 200 for work that was never done. A context that ended without a cause
// looks like that of a client that has left.
func TestACancelledRequestWhoseClientIsThereDoesNotGetA200(t *testing.T) {
	for name, tc := range map[string]struct {
		cause  error
		status int
	}{
		"with a cause":            {errors.New("shutdown"), 503},
		"without a cause":         {nil, 499},
		"the server was a leader": {&guard.LostError{Name: "leader"}, 503},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			l.rival(t, time.Minute)
			base, shutdown := context.WithCancelCause(context.Background())
			s := httptest.NewUnstartedServer(routed(byID(l), unreached(t)))
			s.Config.BaseContext = func(net.Listener) context.Context { return base }
			s.Start()
			defer s.Close()
			answer := make(chan *http.Response)
			go func() {
				resp, err := s.Client().Get(s.URL + "/orders/42")
				if assert.NoError(t, err) {
					_ = resp.Body.Close()
				}
				answer <- resp
			}()
			eventually(t, "waiting", func() bool { return l.seen.count(guard.Waiting) == 1 })
			shutdown(tc.cause)
			resp := <-answer
			assert.Equal(t, tc.status, resp.StatusCode)
			assert.Equal(t, tc.status == 503, resp.Header.Get("Retry-After") != "")
		})
	}
}

// The usual way to stop a service.
func TestASignalGivesACause(t *testing.T) {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	self, err := os.FindProcess(os.Getpid())
	require.NoError(t, err)
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signals that a process can send to itself")
	}
	require.NoError(t, self.Signal(os.Interrupt))
	<-ctx.Done()
	l := newLocks(t)
	w, _ := serve(routed(byID(l), unreached(t)), get(ctx, "/orders/42"))
	assert.Equal(t, 503, w.Code)
	assert.Equal(t, "closed", problemIn(t, w).Code)
}
