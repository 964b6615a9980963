package stall_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const (
	ms = time.Millisecond

	handshakeTime = 3 * ms
	requestTime   = 30 * time.Microsecond
	roundTrip     = 500 * time.Microsecond
)

// server models the one thread of a Redis, which does handshakes and requests in the order of their arrival.
// A real Redis gives the answers, and the model says when they come.
type server struct {
	addr    string
	dials   atomic.Int64
	dropped atomic.Int64 // The connections up to this number are silent.

	mu          sync.Mutex
	busyUntil   time.Time
	pausedUntil time.Time
}

// simulate runs play in virtual time, on a new server.
func simulate(t *testing.T, play func(*testing.T, *server)) {
	// Waiters have to poll, since the endless read of a subscription would stop the virtual clock.
	addr := redistest.Start(t, "--user", "default", "on", "nopass", "~*", "+@all", "-subscribe").Addr()
	emptySyncPools()
	defer emptySyncPools()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // Abandoned dials and reads time out.
		play(t, &server{addr: addr})
	})
}

// emptySyncPools discards the timers that go-redis keeps, which must not cross the border of a bubble.
func emptySyncPools() {
	runtime.GC()
	runtime.GC()
}

// occupy queues work for the thread, and returns when a client would have its answer.
func (s *server) occupy(d time.Duration) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyUntil = time.Now().Add(max(time.Until(s.busyUntil), 0) + d)
	return s.busyUntil.Add(roundTrip)
}

// pauseScripts holds scripts back as CLIENT PAUSE WRITE does. The thread stays free for handshakes and pings.
func (s *server) pauseScripts(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pausedUntil = time.Now().Add(d)
}

// answerTime queues a request.
func (s *server) answerTime(request []byte) time.Time {
	answerAt := s.occupy(requestTime)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pausedUntil.After(answerAt) && bytes.Contains(request, []byte("\r\neval")) {
		return s.pausedUntil
	}
	return answerAt
}

// drop silences all present connections and handshakes, as a gateway does that has lost its table.
func (s *server) drop() { s.dropped.Store(s.dials.Load()) }

// client returns a client that counts as one with TLS. Its Dialer takes the place of the handshake.
func (s *server) client(t *testing.T, o redis.Options) *redis.Client {
	var rdb *redis.Client
	o.Addr, o.TLSConfig = s.addr, &tls.Config{}
	o.PoolSize = 20 // This is the default for two cores.
	o.Dialer = func(context.Context, string, string) (net.Conn, error) { return s.dial(rdb.Options().DialTimeout) }
	rdb = redis.NewClient(&o)
	t.Cleanup(func() { assert.NoError(t, rdb.Close()) })
	return rdb
}

// dial has no context, because go-redis ignores that of a dial with TLS.
func (s *server) dial(timeout time.Duration) (net.Conn, error) {
	number := s.dials.Add(1)
	wait := time.Until(s.occupy(handshakeTime))
	timedOut := time.After(timeout)
	time.Sleep(min(wait, timeout))
	if wait > timeout || number <= s.dropped.Load() {
		<-timedOut
		return nil, context.DeadlineExceeded
	}
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, server: s, number: number}, nil
}

// conn keeps its deadlines in virtual time.
type conn struct {
	net.Conn

	server             *server
	number             int64
	answerAt, deadline time.Time
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

func (c *conn) Write(p []byte) (int, error) {
	if c.number <= c.server.dropped.Load() {
		c.answerAt = time.Now().Add(time.Hour)
		return len(p), nil
	}
	c.answerAt = c.server.answerTime(p)
	return c.Conn.Write(p)
}

func (c *conn) Read(p []byte) (int, error) {
	if !c.deadline.IsZero() && c.deadline.Before(c.answerAt) {
		time.Sleep(time.Until(c.deadline))
		return 0, &net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}
	}
	time.Sleep(time.Until(c.answerAt))
	return c.Conn.Read(p)
}

func newGuard(t *testing.T, rdb redis.UniversalClient, opts ...guard.Option) *guard.Guard {
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	locks, err := guard.New(store, opts...)
	require.NoError(t, err)
	return locks
}

// hold acquires a lock that only its holder's clock can end. The keys of the real server expire in real time, and
// on a busy machine that may pass faster than the virtual time. A renewal never shortens a lease.
func hold(ctx context.Context, rdb redis.UniversalClient, name guard.Name) (*guard.Lock, error) {
	const extendByAnHour = `
		if redis.call('TYPE', KEYS[1]).ok == 'zset' then
			redis.call('ZINCRBY', KEYS[1], 3600000, redis.call('ZRANGE', KEYS[1], 0, 0)[1])
		end
		return assert(redis.call('EXPIRE', KEYS[1], 3600) == 1)`
	held, err := guard.Acquire(ctx, name)
	if err != nil {
		return nil, err
	}
	return held, rdb.Eval(ctx, extendByAnHour, []string{"lock:{" + name.String() + "}"}).Err()
}

func nothing(context.Context) error { return nil }
