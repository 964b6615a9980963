package lane

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var defaultTimeouts = &redis.Options{DialTimeout: 5 * time.Second, ReadTimeout: 5 * time.Second}

func defaultHook() *sentinelHook { return &sentinelHook{searchLimit: 10 * time.Second} }

// handshake ignores its context, and yields conn after a minute.
func handshake(conn net.Conn) redis.DialHook {
	return func(context.Context, string, string) (net.Conn, error) {
		time.Sleep(time.Minute)
		return conn, nil
	}
}

func TestADialEndsSoonAfterItsContextAndALateConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		client, server := net.Pipe()
		_, err := defaultHook().DialHook(handshake(client))(in(t, 5*time.Second), "tcp", sentinelAddr)
		assert.Equal(t, 6*time.Second, time.Since(began))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.NotErrorAs(t, err, new(*net.OpError), "go-redis would repeat the command")
		assert.True(t, NeverSent(err))
		assert.True(t, IsTimeout(err))

		_, err = server.Read(make([]byte, 1))
		assert.ErrorIs(t, err, io.EOF)
	})
}

func TestADialThatFailsAtItsDeadlineKeepsItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := defaultHook().DialHook(func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			time.Sleep(ms)
			return nil, ctx.Err()
		})
		_, err := dial(in(t, 5*time.Second), "tcp", sentinelAddr)
		assert.Equal(t, context.DeadlineExceeded, err)
	})
}

func TestGoRedisSeesTheEndOfADialOnlyAfterASearch(t *testing.T) {
	const s = time.Second
	anotherDial := func(waits time.Duration) func(*testing.T, *sentinelHook) {
		return func(t *testing.T, h *sentinelHook) {
			t.Helper()
			_, _ = h.DialHook(dialerAfter(waits, s, new(error)))(t.Context(), "tcp", sentinelAddr) // Only its wait matters.
		}
	}
	for name, tc := range map[string]struct {
		meanwhile func(*testing.T, *sentinelHook)
		ends      time.Duration
	}{
		"another dial goes ahead":  {anotherDial(0), 3 * s},
		"another dial has to wait": {anotherDial(s), 10*s + queuedAfter},
		"a store begins a search":  {func(_ *testing.T, h *sentinelHook) { h.noteSearch() }, 10 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, began := defaultHook(), time.Now()
			ctx, done := h.newPatientContext(in(t, 3*s))
			defer done()
			ended := ctx.Done()
			tc.meanwhile(t, h)

			deadline, _ := ctx.Deadline()
			assert.Equal(t, began.Add(tc.ends), deadline, name)
			<-ended
			assert.Equal(t, tc.ends, time.Since(began), name)
		})
	}
}

// The store has to know whether the search has found a Sentinel.
func TestTheStoresOwnDialWaitsForTheResultOfASearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		search := defaultHook().DialHook(func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			time.Sleep(defaultTimeouts.ReadTimeout)
			return nil, io.EOF
		})
		wrapped := context.WithValue(newDialContext(defaultTimeouts, func(context.CancelCauseFunc) {}), t, "span")
		_, err := search(wrapped, "tcp", sentinelAddr)
		assert.ErrorIs(t, err, io.EOF)
	})
}

func TestAHangingHandshakeDoesNotHoldUpTheCheckOfASentinel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, began := *defaultTimeouts, time.Now()
		client, server := net.Pipe()
		o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx.Done() // The Sentinel is asked first.
			return handshake(client)(ctx, network, addr)
		}
		assert.False(t, sentinelIsSilent(&o))
		assert.Equal(t, 10500*ms, time.Since(began))
		_, err := server.Read(make([]byte, 1))
		assert.ErrorIs(t, err, io.EOF)
	})
}
