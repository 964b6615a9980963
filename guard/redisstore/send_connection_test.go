package redisstore_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// tunnel is a connection through SSH: it knows no deadlines. For that go-redis has
// ReadTimeout and WriteTimeout -2.
type tunnel struct{ net.Conn }

var errNoDeadline = errors.New("ssh: tcpChan: deadline not supported")

func (tunnel) SetDeadline(time.Time) error      { return errNoDeadline }
func (tunnel) SetReadDeadline(time.Time) error  { return errNoDeadline }
func (tunnel) SetWriteDeadline(time.Time) error { return errNoDeadline }

func TestATunnelNeedsNoDeadlines(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, func(o *redis.Options) {
		o.ReadTimeout, o.WriteTimeout = -2, -2 // "disables SetReadDeadline calls completely"
		o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := (&net.Dialer{}).DialContext(ctx, network, addr)
			return tunnel{c}, err
		}
	})
	for range 10 {
		require.NoError(t, rdb.Set(t.Context(), "k", "v", 0).Err()) // the client works
	}
	g := newGuard(t, rdb)
	for range 10 {
		ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
		require.NoError(t, err)
		require.True(t, ran)
	}
}

// overTLS is a client with n idle connections that go through TLS to s. hangUp closes them,
// as CONFIG SET timeout, a load balancer or a quick restart does.
func overTLS(t *testing.T, s *redistest.Server, n int) (rdb *redis.Client, hangUp func()) {
	site := httptest.NewTLSServer(nil) // for its certificate
	t.Cleanup(site.Close)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: site.TLS.Certificates})
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	closed := make(chan bool)
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", s.Addr())
			if err != nil {
				_ = in.Close()
				continue
			}
			go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
			go func() {
				_, _ = io.Copy(in, out)
				_ = in.Close()
				select {
				case closed <- true:
				case <-t.Context().Done():
				}
			}()
		}
	}()
	rdb = s.Client(t, func(o *redis.Options) {
		o.Addr, o.PoolSize, o.TLSConfig = l.Addr().String(), n, &tls.Config{InsecureSkipVerify: true}
	})
	burst := make([]*redis.Conn, n) // there was some traffic
	for i := range burst {
		burst[i] = rdb.Conn()
		require.NoError(t, burst[i].Ping(t.Context()).Err())
	}
	for _, c := range burst {
		require.NoError(t, c.Close())
	}
	return rdb, func() {
		require.NoError(t, s.Client(t).ClientKillByFilter(t.Context(), "TYPE", "normal", "SKIPME", "yes").Err())
		for range n { // the client may have opened others by now
			<-closed
		}
	}
}

// A server that hangs up at once must not be stormed with new connections.
func TestAServerThatHangsUpIsNotStormed(t *testing.T) {
	t.Parallel()
	l, began := link.Start(t, link.NoServer), time.Now()
	_, err := newStore(t, redistest.ClientAt(t, l.Addr())).Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	accepted, _ := l.Connections()
	checks := 1 + int(time.Since(began)/(500*time.Millisecond)) // The store looks for dead connections this often.
	assert.LessOrEqual(t, accepted, 5+checks)
	t.Logf("%d connections", accepted)
}

func TestTryAfterIdleConnectionsWereClosed(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb, hangUp := overTLS(t, s, 10)
	g := newGuard(t, rdb)
	hangUp()
	ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
	require.NoError(t, err, "the server is up, and has 1 s to answer")
	require.True(t, ran)
}

// With Replicas, each grant is a pipeline. Pipelines have a pool of their own by default.
func TestARequestGetsPastTheClosedConnectionsOfThePipelinePool(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	redistest.Replica(t, s)
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t, redistest.Unhurried, func(o *redis.Options) {
		o.PipelinePoolSize, o.PipelineReadBufferSize = 10, 64<<10
		o.Dialer = dialLikeTLS(p.Addr())
	})
	store := newStore(t, rdb, redisstore.Replicas(1))
	redisstore.AwaitReplicasFor(store, 10*time.Second)
	acquire(t, store, request("first"))
	var pipelines sync.WaitGroup
	for range 10 {
		pipelines.Go(func() {
			_, err := rdb.Pipelined(t.Context(), func(pipe redis.Pipeliner) error {
				return pipe.Do(t.Context(), "wait", 100, 500).Err() // It keeps the connection busy for 500 ms.
			})
			assert.NoError(t, err)
		})
	}
	pipelines.Wait()
	require.Greater(t, rdb.PoolStats().PipelineStats.IdleConns, rdb.PoolStats().IdleConns+2)

	p.Reset()
	acquire(t, store, request("x"))
}

// dialLikeTLS hides the socket from go-redis, which then cannot see that an idle connection was closed.
func dialLikeTLS(address string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return struct{ net.Conn }{conn}, nil
	}
}

// A single renewal has to get past all closed connections, since a lease has time for only a few.
func TestALeaseOutlivesClosedConnections(t *testing.T) {
	t.Parallel()
	rdb, hangUp := overTLS(t, redistest.Start(t), 100)
	g := newGuard(t, rdb, guard.TTL(time.Hour))
	lock, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	before := lock.Until()
	hangUp()
	assert.NoError(t, lock.Extend(t.Context()), "the server was up all the time, and new connections work")
	assert.Greater(t, lock.Until(), before)
	assert.NoError(t, lock.Release())
}

// This test is not parallel, because busy neighbours can delay a TLS handshake beyond the lease.
func TestClosedConnectionsAreReplacedWithinAShortLease(t *testing.T) {
	tier.ReleaseOnly(t, "it bounds real time")
	s := redistest.Start(t)
	rdb, hangUp := overTLS(t, s, 100)
	g := newGuard(t, rdb, guard.TTL(2*time.Second))
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		hangUp()
		select {
		case <-ctx.Done():
		case <-time.After(3 * time.Second):
		}
		return context.Cause(ctx)
	}), "the server was up all the time, and new connections work")
}
