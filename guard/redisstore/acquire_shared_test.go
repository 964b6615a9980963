package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func reader(name string, ttl time.Duration) guard.Request {
	r := request(name)
	r.Places, r.TTL = 9, ttl
	return r
}

// The key is of another type then.
func TestAWriterWhoseLeaseWentToReadersHasLostIt(t *testing.T) {
	t.Parallel()
	store, name := newStore(t, redistest.Shared(t).Client(t, redistest.Unhurried)), redistest.Unique(t)
	r := request(name)
	r.TTL = 50 * time.Millisecond
	writer := acquire(t, store, r)
	var inside guard.Lease
	eventually(t, "a reader is in", func() (in bool) {
		l, err := store.Acquire(t.Context(), reader(name, 20*time.Second))
		inside = l
		return err == nil
	})
	_, err := store.Renew(t.Context(), writer)
	require.ErrorIs(t, err, guard.ErrLost)
	require.ErrorIs(t, store.Release(t.Context(), writer), guard.ErrLost)
	require.NoError(t, store.Release(t.Context(), inside))
}

// The key of those who hold a name together lives as long as the longest of their leases.
func TestAShortLeaseDoesNotEndTheOthers(t *testing.T) {
	t.Parallel()
	rdb, name := redistest.Shared(t).Client(t), redistest.Unique(t)
	store := newStore(t, rdb)
	long, short := acquire(t, store, reader(name, 20*time.Second)), acquire(t, store, reader(name, time.Second))
	assert.Greater(t, pttl(t, rdb, leaseKey(name)), 10*time.Second)
	short, err := store.Renew(t.Context(), short)
	require.NoError(t, err)
	assert.Greater(t, pttl(t, rdb, leaseKey(name)), 10*time.Second)
	for _, l := range []guard.Lease{long, short} {
		require.NoError(t, store.Release(t.Context(), l))
	}
}

func permit(name string) guard.Request {
	r := request(name)
	r.Places = 2
	return r
}

func TestAnOwnerThatChangesItsTraceLeavesNoPermitBehind(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	proxy, rdb := redistest.NewProxy(t, server.Addr()), server.Client(t)
	load(t, rdb)
	store, r := newStore(t, proxy.Client(t)), request("a")
	r.Places, r.Trace = 5, "first"
	lost := proxy.HoldReply(call(t, "acquire_or_queue"))
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		lost.Wait(t, 1)
	}()
	_, err := store.Acquire(ctx, r)
	require.ErrorIs(t, err, context.Canceled)
	lost.End()

	r.Trace = "second"
	acquire(t, store, r)
	assert.EqualValues(t, 1, rdb.ZCard(t.Context(), leaseKey("a")).Val())
	require.NoError(t, store.Release(t.Context(), guard.Lease{Request: r}))
	assert.Zero(t, rdb.ZCard(t.Context(), leaseKey("a")).Val())
}
