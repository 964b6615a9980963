package redisstore_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Each name is used once, as the lock of an order is, and the healthy primaries answer between the failures.
func TestAFrozenPrimaryOfAClusterIsAnOutageForShortDeadlines(t *testing.T) {
	cluster := redistest.Cluster(t)
	store, err := redisstore.New(cluster.Client(t))
	require.NoError(t, err)
	g, err := guard.New(store)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	id := 0
	nameOn := func(primary *redistest.Server) guard.Name {
		for {
			id++
			if name := strconv.Itoa(id); cluster.Of("lock:{"+name+"}") == primary {
				return g.Name(name)
			}
		}
	}
	work := func(context.Context) error { return nil }
	for _, primary := range cluster {
		name := nameOn(primary)
		require.NoError(t, guard.Do(t.Context(), name, work))
		require.Equal(t, primary.Addr(), store.Shard(name.String()))
	}

	var frozen, healthy [15]guard.Name
	for i := range frozen {
		frozen[i], healthy[i] = nameOn(cluster[0]), nameOn(cluster[1])
	}

	cluster[0].Freeze()
	defer cluster[0].Thaw()
	var last error
	for i := range frozen {
		require.NoError(t, guard.Do(t.Context(), healthy[i], work))
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		last = guard.Do(ctx, frozen[i], work)
		cancel()
		require.ErrorIs(t, last, context.DeadlineExceeded)
	}
	assert.ErrorIs(t, last, guard.ErrUnavailable)
	assert.ErrorContains(t, last, "from "+cluster[0].Addr())
	for _, healthy := range cluster[1:] {
		assert.NotContains(t, last.Error(), healthy.Addr())
	}
}
