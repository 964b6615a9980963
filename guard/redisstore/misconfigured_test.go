package redisstore_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/retry"
)

// failsForGood checks that a call which is willing to wait gets a permanent error with its cause.
func failsForGood(t *testing.T, rdb redis.UniversalClient, cause string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := guard.Do(ctx, guardOn(t, newStore(t, rdb)).Name("x"), unreached(t))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, cause)
	assert.True(t, retry.IsPermanent(err), err)
}

func TestMisconfiguredClientsFailForGood(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	secure := httptest.NewUnstartedServer(nil) // No client gets beyond its handshake.
	secure.TLS, secure.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(secure.Close)
	addr, trust := secure.Listener.Addr().String(), secure.Client().Transport.(*http.Transport).TLSClientConfig
	for cause, rdb := range map[string]redis.UniversalClient{
		"DB index":             server.Client(t, func(o *redis.Options) { o.DB = 99 }),
		"redis.NewClient":      redistest.Masters{server}.Client(t),
		"does not use TLS":     server.Client(t, func(o *redis.Options) { o.TLSConfig = trust }),
		"expects TLS":          server.Client(t, func(o *redis.Options) { o.Addr = addr }),
		"certificate required": server.Client(t, func(o *redis.Options) { o.Addr, o.TLSConfig = addr, trust }),
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			failsForGood(t, rdb, cause)
		})
	}
}

// A proxy without a server behind it hangs up, as a server does that expects TLS.
func TestAProxyThatHangsUpIsAnOutageAndGetsFewConnections(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	var accepted atomic.Int64
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			accepted.Add(1)
			_ = conn.Close()
		}
	}()
	rdb := redis.NewClient(&redis.Options{Addr: listener.Addr().String()})
	defer rdb.Close()
	s := newStore(t, rdb)
	const requests = 5
	for range requests {
		_, err := s.Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.False(t, retry.IsPermanent(err))
	}
	assert.LessOrEqual(t, accepted.Load(), int64(4*requests), "three attempts for each, and one probe for all")
}
