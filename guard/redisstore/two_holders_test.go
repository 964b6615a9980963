package redisstore_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The first renewal of a lease that was taken over from another process once cut the
// key's life to the TTL, while the holder went on counting on the longer time that it
// had been promised.
func TestNoRenewalEndsALeaseBeforeItsHolderExpects(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	direct := s.Client(t)
	a, b := newGuard(t, s.Client(t)), newGuard(t, s.Client(t), guard.TTL(guard.MinTTL))
	for range 5 {
		held, err := guard.Acquire(t.Context(), a.Name("x"))
		require.NoError(t, err)
		time.AfterFunc(20*time.Millisecond, func() { _ = held.Release() })
		next, err := guard.Acquire(t.Context(), b.Name("x"))
		require.NoError(t, err)
		for range 30 {
			until := next.Until()
			left := pttl(t, direct, leaseKey("x"))
			if next.Context().Err() != nil {
				break // a busy machine may take longer than the TTL
			}
			assert.GreaterOrEqual(t, left, time.Until(until))
			time.Sleep(5 * time.Millisecond)
		}
		_ = next.Release()
	}
}

// A server's clock that is set back to before its start makes its uptime negative. That
// was once taken for "INFO is denied", and restart grace was off from then on.
func TestRestartGraceOutlivesAClockThatWasSetBack(t *testing.T) {
	t.Parallel()
	s := redistest.NodesWithClock(t, 1, -3*time.Hour)[0]
	s.SetClock(0)
	store := newStore(t, s.Client(t), redisstore.RestartGrace())
	eventually(t, "the server has been up for long", func() bool {
		l, err := store.Acquire(t.Context(), request("x"))
		return err == nil && store.Release(t.Context(), l) == nil
	})
	s.SetClock(-4 * time.Hour)
	eventually(t, "nobody can tell how long it has been up", func() bool {
		l, err := store.Acquire(t.Context(), request("x"))
		if err == nil { // the server reads its clock ten times a second
			return store.Release(t.Context(), l) != nil
		}
		return assert.ErrorContains(t, err, "grace")
	})
	s.SetClock(0)
	eventually(t, "it is in service again", func() bool {
		l, err := store.Acquire(t.Context(), request("x"))
		return err == nil && store.Release(t.Context(), l) == nil
	})
	s.Restart()
	for range 5 {
		_, err := store.Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
	}
}

// A Ring that could not reach a server for a moment took the lock on another one.
func TestRingIsRefused(t *testing.T) {
	t.Parallel()
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}})
	t.Cleanup(func() { _ = ring.Close() })
	store, err := redisstore.New(ring)
	assert.Nil(t, store)
	require.ErrorIs(t, err, guard.ErrInvalid)
	assert.ErrorContains(t, err, "Ring")
}

// An AutoPipeliner may be that of a client which looks elsewhere, and waits beyond a deadline.
func TestAnAutoPipelinerIsRefused(t *testing.T) {
	t.Parallel()
	rdb, err := redistest.Shared(t).Client(t).AutoPipeline()
	require.NoError(t, err)
	_, err = redisstore.New(rdb)
	require.ErrorIs(t, err, guard.ErrInvalid)
	assert.ErrorContains(t, err, "AutoPipeliner")
}

// Without the right to INFO nobody can tell how long the server has been up. Restart grace
// was once off for the life of the process after one such answer.
func TestRestartGraceIsNeverOffUnnoticed(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	store := newStore(t, rdb, redisstore.RestartGrace(), redisstore.MaxTTL(time.Second))
	r := request("x")
	r.TTL = time.Second
	acl := func(rule string) { require.NoError(t, rdb.Do(t.Context(), "ACL", "SETUSER", "default", rule).Err()) }
	acl("-info")
	_, err := store.Acquire(t.Context(), r)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, "INFO")
	acl("+info")
	_, err = store.Acquire(t.Context(), r)
	require.ErrorContains(t, err, "the server was restarted")
}
