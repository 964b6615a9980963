package redisstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The server's clock was set back by more than a mark lives, so its tokens are below
// those that the storage has seen. One holder is refused, and not all of them until the
// clock has caught up.
func TestAfterAStepBackTheStorageRefusesOneHolder(t *testing.T) {
	t.Parallel()
	s := redistest.NodesWithClock(t, 1, 0)[0]
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	var gate fence.Gate
	write := func() error { return guard.Do(t.Context(), g.Name("x"), gate.Raise) }
	require.NoError(t, write())
	require.NoError(t, rdb.Del(t.Context(), fenceKey("x")).Err(), "it has expired")
	s.SetClock(-10 * time.Minute)
	require.ErrorIs(t, write(), fence.ErrStale)
	for range 3 {
		require.NoError(t, write())
	}
}
