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

// handshake ignores its context, and yields conn after a minute.
func handshake(conn net.Conn) redis.DialHook {
	return func(context.Context, string, string) (net.Conn, error) {
		time.Sleep(time.Minute)
		return conn, nil
	}
}

func TestADialEndsWithItsContextAndALateConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		client, server := net.Pipe()
		_, err := new(sentinelHook).DialHook(handshake(client))(in(t, 5*time.Second), "tcp", sentinelAddr)
		assert.Equal(t, 5*time.Second, time.Since(began))
		require.EqualError(t, err, "dial tcp: no answer from the Sentinel or its primary: context deadline exceeded")
		assert.True(t, NeverSent(err))
		assert.True(t, IsTimeout(err))

		_, err = server.Read(make([]byte, 1))
		assert.ErrorIs(t, err, io.EOF)
	})
}

func TestGoRedisSeesTheEndOfADialOnlyAfterASearch(t *testing.T) {
	for searches, want := range map[bool]time.Duration{false: 2 * time.Second, true: 11 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h, began := new(sentinelHook), time.Now()
			if searches {
				time.AfterFunc(time.Second, func() { h.expectSearch(defaultTimeouts) })
			}
			seen := make(chan time.Time, 1)
			dial := h.DialHook(func(ctx context.Context, _, _ string) (net.Conn, error) {
				<-ctx.Done()
				deadline, _ := ctx.Deadline()
				seen <- deadline
				return nil, ctx.Err()
			})

			_, err := dial(in(t, 2*time.Second), "tcp", sentinelAddr)
			require.Error(t, err)
			assert.Equal(t, 2*time.Second, time.Since(began), "the caller does not wait for the search")
			assert.Equal(t, began.Add(want), <-seen)
			assert.Equal(t, want, time.Since(began))
		})
	}
}

// The store has to know whether the search has found a Sentinel.
func TestTheStoresOwnDialWaitsForTheResultOfASearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		search := new(sentinelHook).DialHook(func(ctx context.Context, _, _ string) (net.Conn, error) {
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
