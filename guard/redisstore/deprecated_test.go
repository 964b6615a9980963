package redisstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestMinHoldLeavesACoolDown(t *testing.T) {
	store := newStore(t, redistest.Shared(t).Client(t), redisstore.Prefix(newOwner()))
	g, err := guard.New(store, guard.MinHold(time.Hour), guard.ReleaseWithin(time.Minute)) //nolint:staticcheck // The deprecated option is under test.
	require.NoError(t, err)
	lock, err := guard.Acquire(t.Context(), g.Name("min-hold"))
	require.NoError(t, err)
	require.NoError(t, lock.Release())
	require.NoError(t, g.Close(t.Context()))
	holders, _, err := store.Inspect(t.Context(), "min-hold")
	require.NoError(t, err)
	require.Len(t, holders, 1)
	assert.True(t, holders[0].Rests)
	assert.InDelta(t, 60, holders[0].RetryIn.Minutes(), 1)
}

func TestFairSharesTheLocksOfItsStore(t *testing.T) {
	store, name := newStore(t, redistest.Shared(t).Client(t)), newOwner()
	r := request(name)
	r.Keep = true
	l := acquire(t, store.Fair(), r)
	assert.True(t, l.Fair)
	assert.False(t, l.Keep)
	held := refused(t, store, request(name))
	assert.EqualValues(t, held.Time.UnixMicro(), held.ServerTime) //nolint:staticcheck // The deprecated field is under test.
	require.NoError(t, store.Fair().Release(t.Context(), l))
}

// The test reads the waiter's deadline from the server instead of measuring a delay.
func TestClaimWindowIsHowLongTheLockIsReservedForAWaiter(t *testing.T) {
	rdb := redistest.Shared(t).Client(t)
	for _, window := range []time.Duration{50 * time.Millisecond, time.Second} {
		store := newStore(t, rdb, redisstore.ClaimWindow(window))
		for how, end := range map[string]func(guard.Lease){
			"release": func(l guard.Lease) { require.NoError(t, store.Release(t.Context(), l)) },
			"break":   func(l guard.Lease) { require.NoError(t, store.Break(t.Context(), l.Name, l.Token)) },
			"expiry": func(l guard.Lease) {
				require.NoError(t, rdb.Del(t.Context(), leaseKey(l.Name)).Err())
				refused(t, store, request(l.Name))
			},
		} {
			waiter := request(newOwner())
			deadline := func() (ms int64) {
				_, err := fmt.Sscanf(rdb.HGet(t.Context(), leaseKey(waiter.Name)+":w", waiter.Owner).Val(), "%d|", &ms)
				require.NoError(t, err)
				return ms
			}
			l := acquire(t, store, request(waiter.Name))
			queued(t, store, waiter)
			alive, before := deadline(), time.Now()
			end(l)
			assert.GreaterOrEqual(t, deadline(), min(alive, before.Add(window).UnixMilli()), how)
			assert.LessOrEqual(t, deadline(), time.Now().Add(window).UnixMilli(), how)
			require.NoError(t, store.Release(t.Context(), guard.Lease{Request: waiter}))
		}
	}
}

func TestClaimWindowHasARange(t *testing.T) {
	rdb := redistest.Shared(t).Client(t)
	for _, d := range []time.Duration{49 * time.Millisecond, time.Second + 1, 10001 * time.Millisecond} {
		_, err := redisstore.New(rdb, redisstore.ClaimWindow(d))
		assert.ErrorIs(t, err, guard.ErrInvalid, d)
	}
}
