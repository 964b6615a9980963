package redisstore_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// wholeKeyProxy chooses a server by the whole first key of a script, as twemproxy does without hash_tag.
func wholeKeyProxy(t *testing.T) *redis.Client {
	t.Helper()
	shards := []*redis.Client{backend(t), backend(t)}
	addr := scriptProxy(t, func(tag string, args []any) (string, error) {
		if tag == "" {
			return "", fmt.Errorf("ERR unknown command '%s'", args[0])
		}
		shard := shards[crc32.ChecksumIEEE([]byte(args[3].(string)))%2]
		return shard.Do(context.Background(), args...).Text()
	})
	return redistest.ClientAt(t, addr, redistest.Unhurried)
}

func TestValuesAreFoundBehindAProxyThatIgnoresHashTags(t *testing.T) {
	t.Parallel()
	rdb := wholeKeyProxy(t)
	g := newGuard(t, rdb)
	for want := range 20 {
		name := g.Name(strconv.Itoa(want))
		require.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error {
			return guard.Save(ctx, name, time.Hour, want)
		}))
		got, found, err := guard.Load[int](t.Context(), name)
		require.NoError(t, err)
		require.True(t, found, name)
		assert.Equal(t, want, got)
	}
	require.NoError(t, newStore(t, rdb).Check(t.Context()))
}

func TestValuesNeedOnlyTheDocumentedRights(t *testing.T) {
	t.Parallel()
	_, admin, rdb := user(t, documentedRights(t, "")...)
	found := newStore(t, rdb).Diagnose(t.Context())
	require.NoError(t, found.Err())
	assert.Equal(t, []string{"persistence"}, warnings(found))
	assert.Empty(t, denials(t, admin))
}

// A read writes for the sake of WAIT. WATCH shows which key that write touches.
func TestAConfirmedReadLeavesTheLeaseAlone(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	ctx, store := t.Context(), replicated(t, primary.Client(t, redistest.Unhurried))
	l := acquire(t, store, request("x"))
	for key, want := range map[string]error{leaseKey("x"): nil, leaseKey("x") + ":saved": redis.TxFailedErr} {
		err := primary.Client(t).Watch(ctx, func(tx *redis.Tx) error {
			_, err := store.Load(ctx, l)
			require.NoError(t, err)
			_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Ping(ctx).Err() })
			return err
		}, key)
		assert.ErrorIs(t, err, want, key)
	}
}
