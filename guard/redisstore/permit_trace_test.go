package redisstore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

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
