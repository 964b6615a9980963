package redisstore_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// fill writes listtest.Values in the format of save.lua, which is faster than taking each lock.
func fill(t testing.TB, rdb redis.UniversalClient, prefix string, responses, oncePer int) {
	t.Helper()
	pipe := rdb.Pipeline()
	flush := func() {
		_, err := pipe.Exec(t.Context())
		require.NoError(t, err)
	}
	for name, value := range listtest.Values(t, responses, oncePer) {
		pipe.HSet(t.Context(), prefix+leaseKey(name)+":saved", "version", "1 1", "expiry", time.Now().Add(listtest.Keep(value)).UnixMilli(), "value", value)
		if pipe.Len() == 1000 {
			flush()
		}
	}
	flush()
}

func metered(t testing.TB, m *listtest.Meter, server *redistest.Server) func(*redis.Options) {
	t.Helper()
	return func(o *redis.Options) { o.Addr = m.Proxy(t, server.Addr()) }
}

func TestListingJobsTransfersOnlyJobsUnderTheDocumentedRights(t *testing.T) {
	t.Parallel()
	const prefix = "app:"
	var m listtest.Meter
	server, admin, _ := user(t, append(documentedRights(t, prefix), "+scan")...)
	fill(t, admin, prefix, 3000, 3000)
	fill(t, admin, "other:", 20, 0)
	rdb := server.Client(t, metered(t, &m, server), func(o *redis.Options) { o.Username, o.Password, o.DisableIdentity = "app", "secret", true })
	require.NoError(t, admin.ConfigSet(t.Context(), "maxmemory", "1").Err()) // A full server can still be read.
	m.Check(t, newStore(t, rdb, redisstore.Prefix(prefix)), 150_000)
	assert.Empty(t, denials(t, admin))
}

func TestJobsOfAClusterAreSelectedOnEachPrimary(t *testing.T) {
	t.Parallel()
	primaries := redistest.Cluster(t)
	rdb := primaries.Client(t)
	fill(t, rdb, "", 3000, 3000)
	primaries.ResetStats()
	jobs, err := job.List(t.Context(), newStore(t, rdb))
	require.NoError(t, err)
	assert.Len(t, jobs, listtest.Jobs)
	assert.EqualValues(t, listtest.Jobs, primaries.CommandStats()["time"], "each value that is loaded reads the time")
}

func TestARedlockTransfersOnlyJobs(t *testing.T) {
	t.Parallel()
	var m listtest.Meter
	var nodes []guard.Store
	for _, server := range redistest.Nodes(t, 3) {
		fill(t, server.Client(t), "", 1000, 1000)
		nodes = append(nodes, newStore(t, server.Client(t, metered(t, &m, server))))
	}
	store, err := redlock.New(nodes)
	require.NoError(t, err)
	m.Check(t, store, 600_000)
}

func TestJobsAreListedWhereTheScriptIsRestricted(t *testing.T) {
	t.Parallel()
	for name, restriction := range map[string]dialect{
		"no SCAN":            `if name == 'SCAN' then name = 'SAVE' end`, // No script may run SAVE.
		"no undeclared keys": `if name == 'HGET' and #KEYS == 0 then name = 'SAVE' end`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var m listtest.Meter
			server := redistest.Start(t)
			rdb := server.Client(t, metered(t, &m, server))
			rdb.AddHook(restriction)
			fill(t, rdb, "", 20, 20)
			m.Check(t, newStore(t, rdb), 1_000_000)
		})
	}
}

// otherShard sends the scripts that name no key to another server, as a sharding proxy may.
type otherShard struct{ rdb *redis.Client }

func (otherShard) DialHook(next redis.DialHook) redis.DialHook { return next }

func (otherShard) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (o otherShard) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if strings.HasPrefix(cmd.Name(), "eval") && cmd.Args()[2] == 0 {
			return o.rdb.Process(ctx, cmd)
		}
		return next(ctx, cmd)
	}
}

func TestJobsAreListedWhereTheScriptSeesOneShard(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	rdb.AddHook(otherShard{redistest.Start(t).Client(t)})
	fill(t, rdb, "", 500, 0)
	jobs, err := job.List(t.Context(), newStore(t, rdb))
	require.NoError(t, err)
	assert.Len(t, jobs, listtest.Jobs)
}

func TestListingJobsWithoutScanNamesTheMissingRight(t *testing.T) {
	t.Parallel()
	_, _, rdb := user(t, documentedRights(t, "")...)
	_, err := job.List(t.Context(), newStore(t, rdb))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, "scan")
}

func TestOneSearchForJobsIsBounded(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ keys, size, most int }{{keys: 3000, size: 1, most: 1200}, {keys: 300, size: 64 << 10, most: 150}} {
		server := redistest.Start(t)
		rdb := server.Client(t)
		for i := range tc.keys {
			require.NoError(t, rdb.HSet(t.Context(), strconv.Itoa(i), "value", strings.Repeat("x", tc.size)).Err())
		}
		require.NoError(t, rdb.Eval(t.Context(), source(t, "list_jobs"), nil, 0, "*", runs.Prefix, runs.JobMarker).Err())
		assert.InDelta(t, tc.most/2, server.CommandStats()["hget"], float64(tc.most/2), "values of %d bytes that were read", tc.size)
	}
}

func BenchmarkListJobs(b *testing.B) {
	listtest.Benchmark(b, func(b *testing.B, m *listtest.Meter, responses int) guard.Store {
		b.Helper()
		server := redistest.Start(b)
		fill(b, server.Client(b), "", responses, 0)
		return newStore(b, server.Client(b, metered(b, m, server)))
	})
}
