package httpguard_test

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// moveMoney reads both balances and then writes them, so it loses updates unless it has the accounts to itself.
func moveMoney(t *testing.T, rdb *redis.Client) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, order := r.Context(), httpguard.Body[transfer](r.Context())
		from, err := rdb.HGet(ctx, "balances", order.From).Int()
		assert.NoError(t, err)
		to, err := rdb.HGet(ctx, "balances", order.To).Int()
		assert.NoError(t, err)
		assert.NoError(t, rdb.HSet(ctx, "balances", order.From, from-order.Cents).Err())
		assert.NoError(t, rdb.HSet(ctx, "balances", order.To, to+order.Cents).Err())
		w.WriteHeader(http.StatusCreated)
	}
}

// A deadlock would end in 409. MaxWait is long, so that a busy machine does not.
func TestOppositeTransfersFromThreeReplicasKeepTheirSumAndNeverDeadlock(t *testing.T) {
	server := redistest.Start(t)
	data := redistest.ClientAt(t, server.Addr())
	require.NoError(t, data.HSet(t.Context(), "balances", "1", 1000, "2", 1000, "3", 1000).Err())

	var clients sync.WaitGroup
	for range 3 {
		rdb := redistest.ClientAt(t, server.Addr())
		store, err := redisstore.New(rdb)
		require.NoError(t, err)
		locks, err := guard.New(store)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, locks.Close(context.Background())) })
		route := byAccounts(locks, httpguard.MaxWait(30*time.Second))(moveMoney(t, rdb))
		for _, pair := range [][2]string{{"1", "2"}, {"2", "1"}, {"2", "3"}, {"3", "2"}, {"3", "1"}, {"1", "3"}} {
			clients.Go(func() {
				for range 20 {
					if answers(t, route, transferOf(pair[0], pair[1]), http.StatusCreated).Code != http.StatusCreated {
						return
					}
				}
			})
		}
	}
	clients.Wait()
	assert.Equal(t, map[string]string{"1": "1000", "2": "1000", "3": "1000"}, data.HGetAll(t.Context(), "balances").Val())
}
