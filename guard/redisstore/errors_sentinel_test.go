package redisstore_test

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestTheAddressOfASentinelIsReportedAsSuch(t *testing.T) {
	t.Parallel()
	addrs := redistest.Sentinel(t, 1, 60_000).Options().SentinelAddrs
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs}) // NewUniversalClient makes it without MasterName.
	defer cluster.Close()
	for kind, rdb := range map[string]redis.UniversalClient{
		"plain client":   redistest.ClientAt(t, addrs[0], redistest.Unhurried),
		"wrapped client": struct{ redis.UniversalClient }{redistest.ClientAt(t, addrs[0])},
		"database 1":     redistest.ClientAt(t, addrs[0], func(o *redis.Options) { o.DB = 1 }),
		"Cluster client": cluster,
	} {
		ctx, store := t.Context(), newStore(t, rdb)
		name, found := guardOn(t, store).Name("x"), store.Diagnose(ctx)
		require.Len(t, found, 1, kind)
		assert.Equal(t, "connection", found[0].Topic, kind)
		_, _, loadErr := guard.Load[int](ctx, name)
		listErr := store.List(ctx, func(guard.State) bool { return true })
		for _, err := range []error{found.Err(), guard.Do(ctx, name, unreached(t)), loadErr, listErr} {
			require.ErrorIs(t, err, guard.ErrUnsupported, kind)
			assert.Regexp(t, "is a Sentinel.*NewFailoverClient", err, kind)
		}
	}
}

func TestAServerWithoutScriptsIsNotTakenForASentinel(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	p.Answer(redistest.Match{Command: "EVALSHA EVAL", Times: -1}, "-ERR unknown command 'eval'")
	err := newStore(t, p.Client(t)).Check(t.Context())
	require.ErrorIs(t, err, guard.ErrUnsupported)
	assert.NotContains(t, err.Error(), "Sentinel")
}
