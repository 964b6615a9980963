package redisstore_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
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

var errBreaker = errors.New("circuit breaker is open")

// breaker is a hook that refuses while it is open.
type breaker struct{ open atomic.Bool }

func (b *breaker) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) { return next(ctx, network, addr) }
}

func (b *breaker) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if b.open.Load() {
			time.Sleep(5 * time.Millisecond)
			return errBreaker
		}
		return next(ctx, cmd)
	}
}

func (b *breaker) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if b.open.Load() {
			return errBreaker
		}
		return next(ctx, cmds)
	}
}

func TestTheCauseOfAHooksRefusalIsTold(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	b := &breaker{}
	rdb.AddHook(b)
	g := newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
	b.open.Store(true)
	var calls sync.WaitGroup
	for i := range 50 {
		calls.Go(func() {
			_, err := guard.Try(t.Context(), g.Name(fmt.Sprint(i)), nothing)
			assert.ErrorIs(t, err, guard.ErrUnavailable)
			assert.ErrorIs(t, err, errBreaker, "the causes stay reachable")
		})
	}
	calls.Wait()
	b.open.Store(false)
}

func TestClientsOfACluster(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t)
	t.Run("the documented rights are enough", func(t *testing.T) {
		for _, node := range nodes {
			require.NoError(t, node.Client(t).ACLSetUser(t.Context(), "app", append(rightsFor(t, "a Cluster"), "on", ">secret")...).Err())
		}
		rdb := nodes.Client(t, func(o *redis.ClusterOptions) { o.Username, o.Password, o.ReadOnly = "app", "secret", true })
		found := newStore(t, rdb).Diagnose(t.Context())
		require.NoError(t, found.Err())
		assert.Equal(t, []string{"persistence", "persistence", "persistence"}, warnings(found))
	})
	t.Run("a plain client is told what to use", func(t *testing.T) {
		failsForGood(t, nodes[0].Client(t), "NewClusterClient")
	})
	t.Run("the answer of a demoted Valkey reloads the slots", func(t *testing.T) {
		p := redistest.NewProxy(t, nodes.Of(leaseKey("x")).Addr())
		s := newStore(t, nodes.Client(t, func(o *redis.ClusterOptions) {
			o.Dialer, o.ClusterStateReloadInterval = redistest.Through(p), time.Hour
		}))
		l := acquire(t, s, request("x"))
		nodes.ResetStats()
		p.Answer(redistest.Match{Command: "EVALSHA"}, "-ERR Attempted to access a non local key in a cluster node")
		_, err := s.Renew(t.Context(), l)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		eventually(t, "the reload", func() bool {
			stats := nodes.CommandStats()
			return stats["cluster|slots"]+stats["cluster|shards"] > 0 // go-redis 9.24 prefers the second.
		})
	})
}

// What will never get better is told at once. It was once tried for 30 s.
func TestAClosedClientIsToldAtOnce(t *testing.T) {
	t.Parallel()
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	require.NoError(t, rdb.Close())
	g := newGuard(t, rdb)
	within(t, time.Second, func() {
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("x"), nothing), guard.ErrUnavailable)
	})
}
