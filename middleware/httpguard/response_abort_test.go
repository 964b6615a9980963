package httpguard_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// firstHalf is more than the middlewares buffer.
var firstHalf = strings.Repeat("a row of the first half\n", 4000)

// export is a service whose handler writes firstHalf, and then takes the steps of a script.
type export struct {
	store  *memstore.Store
	locks  *guard.Guard
	cancel context.CancelFunc // It cancels the request without a cause.
}

// newExport puts the handler inside the middlewares that order names, from the outside in.
func newExport(t *testing.T, order, script string) http.Handler {
	e := &export{store: memstore.New()}
	var err error
	e.locks, err = guard.New(e.store, guard.RunToCompletion(0)) // The scripts wait for their cancellation in real time.
	require.NoError(t, err)
	inner := stacked(e.locks, order, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, firstHalf)
		for step := range strings.FieldsSeq(script) {
			e.take(r.Context(), step)
		}
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		e.cancel = cancel
		inner.ServeHTTP(w, r.WithContext(ctx))
	})
}

func (e *export) take(ctx context.Context, step string) {
	switch step {
	case "abort":
		panic(http.ErrAbortHandler)
	case "panic":
		panic("a bug")
	case "lose":
		e.store.Lose(e.locks.Name("ann"))
	case "shutdown":
		over, cancel := context.WithCancel(context.Background())
		cancel()
		go func() { _ = e.locks.Shutdown(over) }()
	case "cancel":
		e.cancel()
	}
	<-ctx.Done()
}

// stacked puts h inside the middlewares that order names, from the outside in.
func stacked(locks *guard.Guard, order string, h http.HandlerFunc) http.Handler {
	name, inside, _ := strings.Cut(order, " ")
	if name == "" {
		return h
	}
	middlewares := map[string]func(http.Handler) http.Handler{
		"track":      httpguard.Track(locks),
		"idempotent": httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour),
		"lock":       httpguard.New(locks, httpguard.Header("User")),
		"outer-lock": httpguard.New(locks.Class("outer"), httpguard.Header("User")),
		"recovery":   swallow,
		"wrappers":   behindWrappers,
	}
	return middlewares[name](stacked(locks, inside, h))
}

// listening returns a server that has not started, and that does not log panics.
func listening(t *testing.T, h http.Handler) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	t.Cleanup(s.Close)
	return s
}

// readOverHTTP10 sends r as nginx does by default, and returns the body of a 200 and the error that has ended it.
func readOverHTTP10(t *testing.T, s *httptest.Server, r *http.Request) (string, error) {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.Listener.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	if transport, _ := s.Client().Transport.(*http.Transport); s.TLS != nil {
		conn = tls.Client(conn, &tls.Config{RootCAs: transport.TLSClientConfig.RootCAs, ServerName: "example.com"})
	}
	var request strings.Builder
	require.NoError(t, r.Write(&request))
	_, err = io.WriteString(conn, strings.Replace(request.String(), "HTTP/1.1", "HTTP/1.0", 1))
	require.NoError(t, err)

	response, err := http.ReadResponse(bufio.NewReader(conn), r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
	body, err := io.ReadAll(response.Body)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	return string(body), err
}

func TestACutResponseBreaksOffOverHTTP10(t *testing.T) {
	for order, scripts := range map[string][]string{
		"lock":                  {"lose", "shutdown", "cancel", "abort", "lose panic"},
		"idempotent":            {"shutdown", "abort", "panic"},
		"track":                 {"shutdown", "abort", "shutdown panic"},
		"idempotent lock":       {"lose", "abort", "lose panic"},
		"track idempotent lock": {"lose", "shutdown", "abort", "lose panic"},
		"track outer-lock lock": {"lose", "shutdown", "cancel", "abort"},
	} {
		for _, order := range []string{order, "recovery wrappers " + order} {
			read := func(t *testing.T, script string) (string, error) {
				s := listening(t, newExport(t, order, script))
				s.Start()
				return readOverHTTP10(t, s, payment())
			}
			t.Run(order+"/no fault", func(t *testing.T) {
				body, err := read(t, "")
				require.NoError(t, err)
				assert.Len(t, body, len(firstHalf))
			})
			for _, script := range scripts {
				t.Run(order+"/"+script, func(t *testing.T) {
					_, err := read(t, script)
					assert.Error(t, err)
				})
			}
		}
	}
}

func TestACutResponseBreaksOffOverHTTP10WithTLS(t *testing.T) {
	for script, wantError := range map[string]bool{"": false, "lose": true} {
		s := listening(t, newExport(t, "lock", script))
		s.StartTLS()
		_, err := readOverHTTP10(t, s, payment())
		assert.Equal(t, wantError, err != nil, "after %q: %v", script, err)
	}
}

// countingListener wraps its connections as netutil.LimitListener does, which needs to see each Close.
type countingListener struct {
	net.Listener
	open    atomic.Int32
	keepTCP bool // Its connections keep the methods of a net.TCPConn.
}

func (l *countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.open.Add(1)
	if tcp, ok := conn.(*net.TCPConn); ok && l.keepTCP {
		return countedTCPConn{tcp, l}, nil
	}
	return countedConn{conn, l}, nil
}

type countedConn struct {
	net.Conn
	listener *countingListener
}

func (c countedConn) Close() error {
	c.listener.open.Add(-1)
	return c.Conn.Close()
}

type countedTCPConn struct {
	*net.TCPConn
	listener *countingListener
}

func (c countedTCPConn) Close() error { return countedConn{c.TCPConn, c.listener}.Close() }

func TestAResetPassesTheWrapperOfAListenerAndClosesIt(t *testing.T) {
	for _, keepTCP := range []bool{false, true} {
		s := listening(t, newExport(t, "track lock", "lose"))
		listener := &countingListener{Listener: s.Listener, keepTCP: keepTCP}
		s.Listener = listener
		s.Start()
		_, err := readOverHTTP10(t, s, payment())
		require.Error(t, err, "with keepTCP %v", keepTCP)
		eventually(t, "the wrapper is closed once", func() bool { return listener.open.Load() == 0 })
	}
}

// The server logs each write to a hijacked connection, so other versions of HTTP must do without a reset.
func TestAConnectionIsTakenFromTheServerOnlyForACutOverHTTP10(t *testing.T) {
	s := listening(t, newExport(t, "track lock", "lose"))
	ended := make(chan http.ConnState, 1)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed || state == http.StateHijacked {
			ended <- state
		}
	}
	s.Start()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, http.NoBody)
	require.NoError(t, err)
	r.Header.Set("User", "ann")
	if response, err := s.Client().Do(r); err == nil {
		_, err = io.Copy(io.Discard, response.Body)
		require.Error(t, err)
		require.NoError(t, response.Body.Close())
	}
	assert.Equal(t, http.StateClosed, <-ended, "HTTP/1.1")

	_, err = readOverHTTP10(t, s, r)
	require.Error(t, err)
	assert.Equal(t, http.StateHijacked, <-ended, "HTTP/1.0")
}

// A reset made the server log the end of each compressed stream whose client had left.
func TestAClientThatHangsUpIsNotReset(t *testing.T) {
	for name, giveUp := range map[string]http.HandlerFunc{
		"a return":                       func(http.ResponseWriter, *http.Request) {},
		"an abort, as in a ReverseProxy": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"CloseNotify": func(w http.ResponseWriter, _ *http.Request) {
			if notifier, ok := w.(interface{ CloseNotify() <-chan bool }); assert.True(t, ok) {
				<-notifier.CloseNotify()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var serverHasNoticed func() bool
			stream := stacked(inMemory(t), "recovery track outer-lock lock", func(w http.ResponseWriter, r *http.Request) {
				scripted("write flush")(w, r)
				<-r.Context().Done()
				assert.Eventually(t, serverHasNoticed, time.Minute, time.Millisecond) // It cancels the context first.
				giveUp(w, r)
			})
			lastWrite := make(chan error, 1)
			s := live(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				notifier, _ := w.(interface{ CloseNotify() <-chan bool })
				serverHasNoticed = func() bool { return len(notifier.CloseNotify()) > 0 }
				stream.ServeHTTP(w, r)
				_, err := w.Write(nil)
				lastWrite <- err
			}))
			conn, in := dial(t, s, "GET / HTTP/1.0\r\nUser: ann\r\n\r\n")
			_, err := in.ReadMIMEHeaderAfter("HTTP/1.0 200 OK")
			require.NoError(t, err)
			require.NoError(t, conn.Close())
			assert.NotErrorIs(t, <-lastWrite, http.ErrHijacked)
		})
	}
}

func TestTrackLeavesAnAbortBeforeTheResponseToARecoveryOverHTTP10(t *testing.T) {
	tracked := stacked(inMemory(t), "recovery track", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	s := live(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tracked.ServeHTTP(w, r)
		_, _ = io.WriteString(w, "recovered")
	}))
	body, err := readOverHTTP10(t, s, payment())
	require.NoError(t, err)
	assert.Equal(t, "recovered", body)
}

// hijackable is a separate response that can reach the connection, like the writer of gin-contrib/timeout.
type hijackable struct {
	separate
	http.Hijacker
}

func TestASeparateResponseThatBreaksOffDoesNotResetTheConnection(t *testing.T) {
	part := newExport(t, "recovery lock", "lose")
	s := live(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hijacker, _ := w.(http.Hijacker)
		part.ServeHTTP(hijackable{separate{w, httptest.NewRecorder()}, hijacker}, r)
		_, _ = io.WriteString(w, "one part has failed")
	}))
	body, err := readOverHTTP10(t, s, payment())
	require.NoError(t, err)
	assert.Equal(t, "one part has failed", body)
}

func TestAResetLeavesNoUploadedFileBehind(t *testing.T) {
	uploads := t.TempDir()
	t.Setenv("TMPDIR", uploads)
	count := func() int {
		files, err := os.ReadDir(uploads)
		assert.NoError(t, err)
		return len(files)
	}
	s := live(t, stacked(inMemory(t), "recovery lock", func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, r.ParseMultipartForm(0))
		assert.Equal(t, 1, count())
		_, _ = io.WriteString(w, firstHalf)
		panic(http.ErrAbortHandler)
	}))
	var body strings.Builder
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("orders", "orders.csv")
	require.NoError(t, err)
	_, err = io.WriteString(file, "42,paid\n")
	require.NoError(t, err)
	require.NoError(t, form.Close())
	r := keyed(http.MethodPost, "/import", body.String())
	r.Header.Set("Content-Type", form.FormDataContentType())

	_, err = readOverHTTP10(t, s, r)
	require.Error(t, err)
	eventually(t, "the file is removed", func() bool { return count() == 0 })
}
