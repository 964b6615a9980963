package redisstore_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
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
	proxy := link.Start(t, link.NoServer)
	// go-redis repeats a failed handshake after random pauses. Those can make a request silent for long
	// enough to start a check for dead connections, which opens one more, up to twice a second.
	withoutPauses := func(o *redis.Options) { o.MinRetryBackoff, o.MaxRetryBackoff = -1, -1 }
	s := newStore(t, redistest.ClientAt(t, proxy.Addr(), withoutPauses))
	const requests = 5
	for range requests {
		_, err := s.Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.False(t, retry.IsPermanent(err))
	}
	accepted, _ := proxy.Connections()
	assert.LessOrEqual(t, accepted, 4*requests, "three attempts for each, and one probe for all")
}
