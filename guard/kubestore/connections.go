package kubestore

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// With these, a renewal at a third of a 15 s lease has time for several more attempts.
const (
	suspectAfter = time.Second     // without an answer to a request
	minPatience  = 2 * time.Second // for the answer to a probe
	blockedAfter = 5 * time.Second // for the headers of a probe to be written
)

// maxRetired is well above the 25 idle connections that client-go keeps.
const maxRetired = 128

var errDeadConnection = errors.New("the connection to the API server is dead, and has been replaced")

// connections sends requests, and moves the client off connections that have died silently. net/http
// would keep an HTTP/2 connection until the kernel gives up, and try each idle HTTP/1.1 connection in turn.
//
// The transport may be wrapped and shared with other work, so this uses only what passes through any
// wrapper: the hooks of httptrace, and [http.Request.Close], which lets the requests of others finish.
type connections struct {
	client   *http.Client
	probeURL string
	life     context.Context
	end      context.CancelFunc

	mu       sync.Mutex
	open     map[*exchange]time.Time // when each got its connection
	checking bool
	checked  time.Time     // when the last check began
	trip     time.Duration // of the last probe that was answered
	quick    time.Time     // when a request last had its answer within suspectAfter
}

func newConnections(client *http.Client, server string) *connections {
	c := &connections{client: client, probeURL: server + "/version", open: map[*exchange]time.Time{}}
	c.life, c.end = context.WithCancel(untraced.Background)
	return c
}

// exchange is a request until its response is closed.
type exchange struct {
	io.ReadCloser
	connections *connections
	cancel      context.CancelCauseFunc

	suspicion *time.Timer // connections.mu protects it.
}

func (e *exchange) Close() error {
	defer e.finish()
	return e.ReadCloser.Close()
}

func (e *exchange) finish() {
	e.connections.mu.Lock()
	defer e.connections.mu.Unlock()
	delete(e.connections.open, e)
	e.cancel(nil)
}

// do starts a check if req has no answer after suspectAfter. That includes a request that has ended
// by then, since a client with a short timeout would otherwise never find out.
func (c *connections) do(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	e := &exchange{connections: c, cancel: cancel}
	defer func() {
		if e.ReadCloser == nil {
			e.finish()
		}
	}()
	res, err := c.client.Do(req.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if now := time.Now(); ctx.Err() == nil {
			if c.open[e] = now; e.suspicion != nil { // The transport repeats the request.
				e.suspicion.Stop()
			}
			e.suspicion = time.AfterFunc(suspectAfter, func() { c.suspect(now) })
		}
	}})))
	if errors.Is(context.Cause(ctx), errDeadConnection) && err != nil {
		err = errDeadConnection
	}
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.suspicion != nil && e.suspicion.Stop() {
		c.quick = time.Now()
	}
	e.ReadCloser, res.Body = res.Body, e
	return res, nil
}

// suspect runs a check, unless one is running or has begun since the request was sent.
func (c *connections) suspect(sent time.Time) {
	c.mu.Lock()
	if c.checking || c.checked.After(sent) || c.life.Err() != nil {
		c.mu.Unlock()
		return
	}
	if c.quick.After(c.checked) { // The link is not slow, so the last probe may have measured a pause.
		c.trip = 0
	}
	c.checking, c.checked = true, time.Now()
	patience := max(minPatience, 2*c.trip)
	c.mu.Unlock()

	trip, answered := c.check(patience)

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checking = false; answered {
		c.trip = trip
	}
}

// check sends a probe that does not depend on etcd or on webhooks. If that has no answer in time, it
// retires the client's connections. Requests are aborted only once a later probe has overtaken the
// first, which does not happen on a link that is merely slow. It returns the duration of a probe.
func (c *connections) check(patience time.Duration) (trip time.Duration, answered bool) {
	ctx, cancel := storekit.Limit(c.life)
	defer cancel()
	first, later := make(chan time.Duration, 1), make(chan time.Duration, maxRetired)
	suspected := c.probe(ctx, false, first)
	select {
	case trip = <-first:
		return trip, true
	case <-ctx.Done():
		return 0, false
	case <-timers.After(patience):
	}
	retiredAt, retired := time.Now(), 0
	for ; retired < maxRetired && len(first)+len(later) == 0 && c.retire(ctx, later); retired++ {
		retiredAt = time.Now()
	}
	select {
	case trip = <-first:
	case trip = <-later:
		if len(first) > 0 {
			break
		}
		if retired == 0 && len(suspected.conn) > 0 { // The transport of x/net/http2 dials for Close, and keeps its pool.
			_ = (<-suspected.conn).Conn.Close()
		}
		c.abort(retiredAt)
	case <-ctx.Done():
		return 0, false
	}
	return trip, true
}

// retire makes the client give up the connection that it would use next, and reports whether it had
// one. Otherwise the probe goes to a new connection.
func (c *connections) retire(ctx context.Context, answers chan<- time.Duration) bool {
	p := c.probe(ctx, true, answers)
	var got httptrace.GotConnInfo
	select {
	case got = <-p.conn:
	case <-p.done:
	}
	if !got.Reused {
		return false
	}
	select {
	case <-p.written:
	case <-p.done:
	case <-time.After(blockedAfter): // Its buffers are full, so the transport has not seen Close.
		_ = got.Conn.Close()
	}
	return true
}

// abort ends the requests and watches that had their connection by then.
func (c *connections) abort(by time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e, connected := range c.open {
		if !connected.After(by) {
			e.cancel(errDeadConnection)
		}
	}
}

// progress shows how far a probe has come.
type progress struct {
	conn          chan httptrace.GotConnInfo
	written, done <-chan struct{}
}

// probe sends its duration to answers if the server responds, whatever the status is.
func (c *connections) probe(ctx context.Context, closes bool, answers chan<- time.Duration) progress {
	conn, written, done := make(chan httptrace.GotConnInfo, 1), make(chan struct{}), make(chan struct{})
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) {
			select {
			case conn <- info:
			default:
			}
		},
		WroteHeaders: sync.OnceFunc(func() { close(written) }),
	})
	client, sent := *c.client, time.Now()
	client.Timeout, client.CheckRedirect = 0, func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	go func() {
		defer close(done)
		_ = storekit.Call("panic", func() error {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.probeURL, nil)
			if err != nil {
				return err
			}
			req.Header.Set("User-Agent", "holdfast")
			if req.Close = closes; closes {
				req.Header.Set("Connection", "close") // A wrapper that builds a new request copies only the headers.
			}
			res, err := client.Do(req)
			if err != nil {
				return err
			}
			defer res.Body.Close()
			_, err = io.CopyN(io.Discard, res.Body, 1<<16) // HTTP/1.1 reuses a connection only after the whole body.
			answers <- time.Since(sent)
			return err
		})
	}()
	return progress{conn, written, done}
}
