package redisstore_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Release ae8f80cb has written these hashes: a value that is kept for a day, and one that was deleted. Users have
// such keys, so never change these constants.
const (
	savedAtMs = 1799165280774

	savedKey1     = "shop:lock:{import/é %7B1%7D}:saved"
	savedVersion1 = "1799165280773292 2"
	savedExpiry1  = "1799251680774"
	savedValue1   = `{"File":"März 1.csv","Offset":9007199254740993}`

	deletedKey1     = "shop:lock:{deleted}:saved"
	deletedVersion1 = "1799165280774909 2"
	deletedExpiry1  = "1799165280775"
)

type importCursor struct {
	File   string
	Offset int64
}

var savedCursor = importCursor{File: "März 1.csv", Offset: 9007199254740993}

// storeWithSamples returns a store whose server has the samples, a minute after they were written.
func storeWithSamples(t *testing.T) (*redisstore.Store, *redis.Client) {
	t.Helper()
	rdb := redistest.NodesWithClock(t, 1, time.Until(time.UnixMilli(savedAtMs))+time.Minute)[0].Client(t)
	require.NoError(t, rdb.HSet(t.Context(), savedKey1, "version", savedVersion1, "expiry", savedExpiry1, "value", savedValue1).Err())
	require.NoError(t, rdb.HSet(t.Context(), deletedKey1, "version", deletedVersion1, "expiry", deletedExpiry1, "value", "").Err())
	return newStore(t, rdb, redisstore.Prefix("shop:")), rdb
}

func TestASavedValueOfTheFirstFormatOpensWhole(t *testing.T) {
	t.Parallel()
	store, _ := storeWithSamples(t)
	g := newGuardOn(t, store)

	cursor, found, err := guard.Load[importCursor](t.Context(), g.Name("import", "é {1}"))
	require.NoError(t, err)
	assert.True(t, found)
	assert.Equal(t, savedCursor, cursor)

	deleted, err := guard.LoadSaved(t.Context(), g.Name("deleted"))
	require.NoError(t, err)
	assert.Empty(t, deleted.Value)
	assert.Equal(t, guard.Version{Token: 1799165280774909, Count: 2}, deleted.Version)

	listed := map[string]guard.Saved{}
	require.NoError(t, store.ListSaved(t.Context(), func(name string, v guard.Saved) bool { listed[name] = v; return true }))
	require.Len(t, listed, 1)
	saved := listed["import/é %7B1%7D"]
	assert.Equal(t, guard.Version{Token: 1799165280773292, Count: 2}, saved.Version)
	assert.WithinDuration(t, time.UnixMilli(savedAtMs).Add(24*time.Hour), saved.Time.Add(saved.Keep), time.Millisecond)
}

// Replicas of the release read what today's code saves.
func TestAValueIsSavedInTheFirstFormat(t *testing.T) {
	t.Parallel()
	store, rdb := storeWithSamples(t)
	name := newGuardOn(t, store).Name("import", "é {1}")
	var token fence.Token
	before := rdb.Time(t.Context()).Val()
	require.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error {
		token = fence.From(ctx)
		return guard.Save(ctx, name, time.Hour, savedCursor)
	}))
	after := rdb.Time(t.Context()).Val()

	fields := rdb.HGetAll(t.Context(), savedKey1).Val()
	assert.Equal(t, map[string]string{"version": fmt.Sprintf("%d 1", token), "expiry": fields["expiry"], "value": savedValue1}, fields)
	expiryMs, err := strconv.ParseInt(fields["expiry"], 10, 64)
	require.NoError(t, err)
	assert.WithinRange(t, time.UnixMilli(expiryMs).Add(-time.Hour), before.Truncate(time.Millisecond), after)
}
