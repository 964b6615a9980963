package kubestore_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

// network serves a mock over connections in memory. Its client has an opaque transport without pings.
type network struct {
	*mock
	client   *http.Client
	accepted chan net.Conn
	dials    atomic.Int32
	deadUpTo atomic.Int32 // Connections up to this number lose all data.
	blocks   atomic.Bool  // Dead connections have full buffers.
	delay    func(*http.Request) time.Duration
}

type wire struct {
	net.Conn
	network *network
	number  int32
	client  bool
	closed  context.Context
	close   context.CancelFunc
}

func (w *wire) Write(p []byte) (int, error) {
	switch {
	case w.number > w.network.deadUpTo.Load():
		return w.Conn.Write(p)
	case w.client && w.network.blocks.Load():
		<-w.closed.Done()
		return 0, net.ErrClosed
	}
	return len(p), nil
}

func (w *wire) Close() error {
	w.close()
	return w.Conn.Close()
}

func (n *network) Accept() (net.Conn, error) {
	select {
	case c := <-n.accepted:
		return c, nil
	case <-n.Context().Done():
		return nil, net.ErrClosed
	}
}

func (*network) Close() error   { return nil }
func (*network) Addr() net.Addr { return &net.TCPAddr{} }

func (n *network) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	number := n.dials.Add(1)
	wrap := func(c net.Conn, client bool) net.Conn {
		w := &wire{Conn: c, network: n, number: number, client: client}
		w.closed, w.close = context.WithCancel(n.Context())
		context.AfterFunc(w.closed, func() { c.Close() })
		return w
	}
	select {
	case n.accepted <- wrap(far, false):
	case <-n.Context().Done():
	}
	return wrap(near, true), nil
}

func (n *network) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	time.Sleep(n.delay(r))
	if !r.URL.Query().Has("watch") {
		res, _ := n.RoundTrip(r)
		defer res.Body.Close()
		w.WriteHeader(res.StatusCode)
		io.Copy(w, res.Body)
		return
	}
	for last, event := "", "ADDED"; r.Context().Err() == nil; time.Sleep(250 * time.Millisecond) {
		n.mu.Lock()
		lease := n.lease
		n.mu.Unlock()
		if lease != last {
			io.WriteString(w, `{"type": "`+event+`", "object": `+lease+`}`)
			last, event = lease, "MODIFIED"
		}
		http.NewResponseController(w).Flush()
	}
}

func (n *network) transport(http2 bool) *http.Transport {
	t := &http.Transport{DialContext: n.dial, MaxIdleConnsPerHost: 25, Protocols: new(http.Protocols)}
	t.Protocols.SetHTTP1(!http2)
	t.Protocols.SetUnencryptedHTTP2(http2)
	return t
}

func withNetwork(t *testing.T, http2 bool, test func(*network)) {
	withMock(t, func(m *mock) {
		n := &network{mock: m, accepted: make(chan net.Conn), delay: func(*http.Request) time.Duration { return time.Millisecond }}
		n.client = &http.Client{Transport: transport(n.transport(http2).RoundTrip)}
		server := &http.Server{Handler: n, Protocols: new(http.Protocols)}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		go server.Serve(n)
		m.Cleanup(func() { time.Sleep(time.Minute) }) // The last requests have to end inside the bubble.
		test(n)
	})
}

func withEachProtocol(t *testing.T, test func(*network)) {
	t.Run("HTTP1", func(t *testing.T) { withNetwork(t, false, test) })
	t.Run("HTTP2", func(t *testing.T) { withNetwork(t, true, test) })
}

func (n *network) connected() *kubestore.Store {
	s, err := kubestore.New(n.client, "http://mock.invalid", "shop")
	require.NoError(n, err)
	n.Cleanup(func() { s.Close() })
	return s
}

// fillPool leaves 20 idle connections over HTTP/1.1.
func (n *network) fillPool() {
	var all sync.WaitGroup
	get := func() {
		if res, err := n.client.Get("http://mock.invalid/other"); assert.NoError(n, err) {
			io.Copy(io.Discard, res.Body)
			res.Body.Close()
		}
	}
	get()
	for range 20 {
		all.Go(get)
	}
	all.Wait()
}

// kill makes the present connections silent. New ones work.
func (n *network) kill() {
	synctest.Wait()
	n.deadUpTo.Store(n.dials.Load())
}

// otherWork opens a watch of the client's owner, and reports whether it is still open.
func (n *network) otherWork() func() bool {
	res, err := n.client.Get("http://mock.invalid/other?watch")
	require.NoError(n, err)
	n.Cleanup(func() { res.Body.Close() })
	var ended atomic.Bool
	go func() {
		io.Copy(io.Discard, res.Body)
		ended.Store(true)
	}()
	return func() bool { return !ended.Load() }
}

// hold requires that a lock with that TTL lasts for four of them, after begin was called.
func (n *network) hold(ttl time.Duration, begin func()) {
	locks, err := guard.New(n.connected(), guard.TTL(ttl))
	require.NoError(n, err)
	require.NoError(n, guard.Do(n.Context(), locks.Name("report").Wait(time.Minute), func(ctx context.Context) error {
		begin()
		time.Sleep(4 * ttl)
		return context.Cause(ctx)
	}))
}

func TestHolderOutlastsDeadConnections(t *testing.T) {
	for _, timeout := range []time.Duration{0, 500 * time.Millisecond} {
		withEachProtocol(t, func(n *network) {
			n.client.Timeout = timeout
			n.fillPool()
			n.hold(15*time.Second, n.kill)
		})
	}
}

// The probe that had waited for the end of the pause used to set the patience of the next check.
func TestHolderOutlastsADeadConnectionAfterAnEarlierPause(t *testing.T) {
	for _, lag := range []time.Duration{0, 100 * time.Millisecond} { // The probe is answered before or after the renewal.
		withNetwork(t, true, func(n *network) {
			pause, resume := time.Now().Add(4*time.Second), time.Now().Add(12*time.Second)
			n.delay = func(r *http.Request) time.Duration {
				switch {
				case time.Now().Before(pause) || !time.Now().Before(resume):
					return time.Millisecond
				case r.URL.Path == "/version":
					return time.Until(resume) + lag
				}
				return time.Until(resume)
			}
			n.hold(15*time.Second, func() {
				time.Sleep(time.Until(resume) + 2*time.Second)
				n.kill()
			})
		})
	}
}

// No probe gets a new connection, so the store has to wait for the limit of the request.
func TestHolderWithALongerTTLOutlastsDeadConnectionsAtMaxConnsPerHost(t *testing.T) {
	for _, limit := range []int{1, 2, 5} {
		withNetwork(t, false, func(n *network) {
			limited := n.transport(false)
			limited.MaxConnsPerHost, n.client.Transport = limit, limited
			n.fillPool()
			n.hold(20*time.Second, n.kill)
		})
	}
}

func TestHolderOutlastsADeadConnectionWithFullBuffers(t *testing.T) {
	withNetwork(t, true, func(n *network) {
		n.blocks.Store(true)
		n.hold(15*time.Second, n.kill)
	})
}

func TestHolderOutlastsADeadConnectionWithAWrapperThatBuildsNewRequests(t *testing.T) {
	withNetwork(t, true, func(n *network) {
		next := n.client.Transport
		n.client.Transport = transport(func(r *http.Request) (*http.Response, error) {
			rebuilt := &http.Request{Method: r.Method, URL: r.URL, Header: r.Header, Body: r.Body}
			return next.RoundTrip(rebuilt.WithContext(r.Context()))
		})
		n.hold(15*time.Second, n.kill)
	})
}

func TestHolderOutlastsADeadConnectionWithATransportThatDialsForClose(t *testing.T) {
	withNetwork(t, true, func(n *network) {
		pooled := n.client.Transport
		n.client.Transport = transport(func(r *http.Request) (*http.Response, error) {
			if r.Close {
				return n.transport(true).RoundTrip(r)
			}
			return pooled.RoundTrip(r)
		})
		n.hold(15*time.Second, n.kill)
	})
}

func TestStandbyTakesOverWithinATTLDespiteDeadConnections(t *testing.T) {
	withEachProtocol(t, func(n *network) {
		n.fillPool()
		start := time.Now()
		_, err := n.store().Acquire(n.Context(), guard.Request{Name: "report", Owner: "a", TTL: 15 * time.Second})
		require.NoError(n, err)
		terms, _ := n.campaign(n.connected(), "Lead")
		time.Sleep(time.Second)
		n.kill()
		time.Sleep(time.Until(start.Add(16 * time.Second)))
		assert.EqualValues(n, 1, terms.Load())
	})
}

// waitFor returns the wake-up channel of a waiter for a lock that has just been taken, and its release.
func (n *network) waitFor(s *kubestore.Store, ttl time.Duration) (wake <-chan struct{}, release func()) {
	holder := n.store()
	l, err := holder.Acquire(n.Context(), guard.Request{Name: "report", Owner: "a", TTL: ttl})
	require.NoError(n, err)
	_, err = s.Acquire(n.Context(), guard.Request{Name: "report", Owner: "b", TTL: ttl, Queue: true})
	var held *guard.HeldError
	require.ErrorAs(n, err, &held)
	time.Sleep(time.Second)
	require.Empty(n, held.Wake)
	return held.Wake, func() { require.NoError(n, holder.Release(n.Context(), l)) }
}

func TestRequestOnADeadConnectionFailsEarlyAndRestartsWatches(t *testing.T) {
	withEachProtocol(t, func(n *network) {
		n.fillPool()
		s := n.connected()
		wake, release := n.waitFor(s, time.Hour)
		n.kill()
		start := time.Now()
		_, _, err := s.Inspect(n.Context(), "report")
		require.ErrorIs(n, err, guard.ErrUnavailable)
		assert.ErrorContains(n, err, "connection to the API server is dead")
		assert.NotErrorIs(n, err, context.Canceled)
		assert.Less(n, time.Since(start), 4*time.Second)
		time.Sleep(time.Second)
		release()
		time.Sleep(time.Second)
		assert.Len(n, wake, 1)
	})
}

func TestWatchThatMissesARenewalIsRestarted(t *testing.T) {
	withNetwork(t, false, func(n *network) {
		wake, release := n.waitFor(n.connected(), 15*time.Second)
		n.kill() // The watch has the only connection, so no request can show that it is dead.
		release()
		time.Sleep(10 * time.Second)
		assert.Len(n, wake, 1)
	})
}

func TestShortDeadlinesAndSlowAnswersCostNoConnection(t *testing.T) {
	withNetwork(t, true, func(n *network) {
		var probes atomic.Int32
		n.delay = func(r *http.Request) time.Duration {
			if r.URL.Path == "/version" {
				probes.Add(1)
			}
			if strings.Contains(r.URL.Path, "/leases/") {
				return 5 * time.Second
			}
			return time.Millisecond
		}
		s, running := n.connected(), n.otherWork()
		for range 100 {
			ctx, cancel := context.WithTimeout(n.Context(), 100*time.Millisecond)
			_, _, err := s.Inspect(ctx, "report")
			cancel()
			require.ErrorIs(n, err, context.DeadlineExceeded)
		}
		_, _, err := s.Inspect(n.Context(), "report")
		require.NoError(n, err)
		assert.EqualValues(n, 1, n.dials.Load())
		assert.LessOrEqual(n, probes.Load(), int32(11))
		assert.True(n, running())
	})
}

func TestTimeoutOfTheClientOnASlowLinkCostsNoConnection(t *testing.T) {
	withNetwork(t, true, func(n *network) {
		n.client.Timeout, n.delay = time.Second, func(*http.Request) time.Duration { return 1500 * time.Millisecond }
		s := n.connected()
		for range 10 {
			_, _, err := s.Inspect(n.Context(), "report")
			require.ErrorIs(n, err, guard.ErrUnavailable)
		}
		assert.EqualValues(n, 1, n.dials.Load())
	})
}

func TestSlowLinkFailsNoRequestAndRetiresConnectionsOnlyOnce(t *testing.T) {
	withEachProtocol(t, func(n *network) {
		n.delay = func(*http.Request) time.Duration { return 4 * time.Second }
		s, running := n.connected(), n.otherWork()
		var dials []int32
		for range 20 {
			_, _, err := s.Inspect(n.Context(), "report")
			require.NoError(n, err)
			dials = append(dials, n.dials.Load())
		}
		assert.Equal(n, dials[3], dials[19])
		assert.True(n, running())
	})
}

func TestQuickAnswersCauseNoProbe(t *testing.T) {
	withEachProtocol(t, func(n *network) {
		n.delay = func(r *http.Request) time.Duration {
			assert.NotEqual(n, "/version", r.URL.Path)
			return 900 * time.Millisecond
		}
		n.hold(15*time.Second, func() {})
	})
}
