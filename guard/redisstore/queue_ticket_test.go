package redisstore_test

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The queue drops a waiter that misses its turn. Its ticket gives it the same position again.
func TestAWaiterThatWasDroppedReturnsToItsPosition(t *testing.T) {
	t.Parallel()
	rdb, enter, key := redistest.Start(t).Client(t), redis.NewScript(source(t, "acquire_or_queue")), leaseKey("x")
	ask := func(owner, ticket string) []string {
		keys := []string{key, key + ":fence", key + ":q", key + ":w", key + ":x:" + owner}
		answer, err := enter.Run(t.Context(), rdb, keys, owner, "|label", 600_000, 0, "channel", ticket, "", "").Text()
		require.NoError(t, err)
		return strings.SplitN(answer, " ", 8)
	}
	early, late := newOwner(), newOwner()
	require.Equal(t, "G", ask(newOwner(), "")[0])
	ticket := ask(early, "")[6]
	require.NoError(t, rdb.ZRem(t.Context(), key+":q", early).Err())
	require.NoError(t, rdb.HDel(t.Context(), key+":w", early).Err())
	require.Equal(t, "H", ask(late, "")[0])

	assert.Equal(t, ticket, ask(early, ticket)[6])
	assert.Equal(t, []string{early}, rdb.ZRange(t.Context(), key+":q", 0, 0).Val())
}
