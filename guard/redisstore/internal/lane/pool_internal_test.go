package lane

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dialPauses is how long go-redis pauses in all between its five dials for one connection.
const dialPauses = 400 * time.Millisecond

// refusableLane returns the lane of a default client without connections. Its dials are refused while refuses is true.
func refusableLane(t *testing.T) (l *lane, rdb *redis.Client, refuses *atomic.Bool) {
	t.Helper()
	n, refuses := &network{trip: time.Millisecond}, new(atomic.Bool)
	n.change(func(string) string { return "" })
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if refuses.Load() {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return n.dial(ctx, network, addr)
	}
	rdb = redis.NewClient(&redis.Options{Addr: "127.0.0.1:0", Dialer: dial, Protocol: 2, DisableIdentity: true})
	t.Cleanup(func() { assert.NoError(t, rdb.Close()) })
	lanes := New(rdb, false)
	_, err := lanes.Dials("key")
	require.NoError(t, err)
	return lanes.single, rdb, refuses
}

// sendTwo sends a batch of two requests, and returns the error of the second.
func sendTwo(t *testing.T, l *lane) error {
	t.Helper()
	f := l.newFlight()
	f.batch = []*Request{releaseScript.fresh(), releaseScript.fresh()}
	f.process(t.Context())
	return f.batch[1].cmd.Err()
}

func TestABatchLearnsOfARefusalAsSoonAsASingleCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rdb, refuses := refusableLane(t)
		refuses.Store(true)
		require.Error(t, rdb.Ping(t.Context()).Err())

		began := time.Now()
		err := sendTwo(t, l)

		assert.Equal(t, dialPauses, time.Since(began))
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		assert.True(t, NeverSent(err))
	})
}

func TestBatchesReturnToTheirOwnPoolOnceTheServerIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rdb, refuses := refusableLane(t)
		refuses.Store(true)
		require.Error(t, rdb.Ping(t.Context()).Err())
		refuses.Store(false)

		require.NoError(t, sendTwo(t, l))
		require.NoError(t, sendTwo(t, l))

		stats := rdb.PoolStats()
		assert.EqualValues(t, 1, stats.IdleConns, "the first batch has given its connection back")
		assert.EqualValues(t, 1, stats.PipelineStats.IdleConns)
	})
}

func TestABatchUsesAnOpenConnectionWhileDialsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rdb, refuses := refusableLane(t)
		require.NoError(t, sendTwo(t, l))
		refuses.Store(true)
		require.Error(t, rdb.Ping(t.Context()).Err())

		assert.NoError(t, sendTwo(t, l))
	})
}
