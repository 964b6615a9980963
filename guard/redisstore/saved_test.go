package redisstore_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// saveUnder takes name and saves text beside it for an hour.
func saveUnder(t *testing.T, s *redisstore.Store, name, text string) guard.Lease {
	t.Helper()
	l := acquire(t, s, request(name))
	version := guard.Version{Token: l.Token, Count: 1}
	stored, err := s.Save(t.Context(), l, guard.Saved{Value: text, Version: version, Keep: time.Hour})
	require.NoError(t, err)
	require.Equal(t, version, stored)
	return l
}

func TestSavedValuesNeedOnlyTheDocumentedRights(t *testing.T) {
	t.Parallel()
	_, admin, rdb := user(t, documentedRights(t, "")...)
	s := newStore(t, rdb)
	l := saveUnder(t, s, "x", "{\"a b\":\n1}")
	require.NoError(t, admin.ConfigSet(t.Context(), "maxmemory", "1").Err()) // A full server can still be read.
	v, err := s.Load(t.Context(), l)
	require.NoError(t, err)
	assert.Equal(t, "{\"a b\":\n1}", v.Value)
	assert.InDelta(t, time.Hour, v.Keep, float64(time.Minute))
	assert.WithinDuration(t, time.Now(), v.Time, time.Minute)
	assert.InDelta(t, time.Hour+guard.VersionTTL, pttl(t, admin, "lock:{x}:saved"), float64(time.Minute))
	assert.Empty(t, admin.Do(t.Context(), "ACL", "LOG").Val())
}

func TestLoadRefusesToReadFromADemotedPrimary(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	s := newStore(t, rdb)
	l := saveUnder(t, s, "x", "1")
	require.NoError(t, rdb.Do(t.Context(), "REPLICAOF", "127.0.0.1", redistest.Start(t).Port()).Err())
	_, err := s.Load(t.Context(), l)
	require.ErrorIs(t, err, guard.ErrUnavailable)
}

func TestSavedValuesOfAClusterAreListedFromItsPrimaries(t *testing.T) {
	t.Parallel()
	primaries, _ := redistest.ClusterWithReplicas(t)
	rdb := primaries.Client(t, func(o *redis.ClusterOptions) { o.ReadOnly = true })
	s := newStore(t, rdb, redisstore.Prefix("a*:"))
	saveUnder(t, newStore(t, rdb, redisstore.Prefix("ab:")), "other", "0")
	want, got := map[string]string{}, map[string]string{}
	for i := range 20 {
		name := strconv.Itoa(i)
		want[name] = name
		require.NoError(t, s.Release(t.Context(), saveUnder(t, s, name, name)))
	}
	require.NoError(t, s.ListSaved(t.Context(), func(name string, v guard.Saved) bool { got[name] = v.Value; return true }))
	assert.Equal(t, want, got)
	require.NoError(t, s.List(t.Context(), func(h guard.State) bool { return assert.Fail(t, "listed as a lock", h.Name) }))
}

func TestOnARedlockNodeADeletionOutlivesTheValue(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	s := newStore(t, rdb)
	l := saveUnder(t, s, redistest.Unique(t), "1")
	deletion := guard.Saved{Version: guard.Version{Token: l.Token, Count: 10}}
	l.Owner = ""
	_, err := s.Save(t.Context(), l, deletion)
	require.ErrorIs(t, err, guard.ErrLost)
	l.Grace = true
	stored, err := s.Save(t.Context(), l, deletion)
	require.NoError(t, err)
	assert.Equal(t, deletion.Version, stored)
	assert.Greater(t, pttl(t, rdb, leaseKey(l.Name)+":saved"), time.Hour)
}
