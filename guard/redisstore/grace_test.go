package redisstore_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The snapshot has a shared holder that has left since, and lacks the exclusive one that followed.
func TestRestartGraceCoversSharedHoldersFromASnapshot(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--save", "3600 1")
	rdb := s.Client(t)
	before := newStore(t, rdb)
	r := request("x")
	r.Places, r.TTL = 2, time.Hour
	reader := acquire(t, before, r)
	require.NoError(t, rdb.Save(t.Context()).Err())
	require.NoError(t, before.Release(t.Context(), reader))
	acquire(t, before, request("x"))
	s.Kill()
	s.Restart()

	rdb = s.Client(t)
	require.Equal(t, "zset", rdb.Type(t.Context(), leaseKey("x")).Val())
	after := newStore(t, rdb, redisstore.RestartGrace(), redisstore.MaxTTL(time.Hour))
	for _, permits := range []int{2, math.MaxInt32} {
		r.Owner, r.Places = newOwner(), permits
		_, err := after.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "restart grace")
	}
}
