package timing_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// BenchmarkQuorum locks and unlocks a free name on five servers of the current Redis. It also reports how many of
// their acquires take the script for contended names, which alone runs INFO here.
func BenchmarkQuorum(b *testing.B) {
	servers := redistest.CurrentRedis.Nodes(b, 5)
	var stores []guard.Store
	for _, s := range servers {
		store, err := redisstore.New(s.Client(b), redisstore.MaxTTL(ttl))
		require.NoError(b, err)
		stores = append(stores, store)
	}
	time.Sleep((grace + 1) * time.Second)
	q, err := redlock.New(stores)
	require.NoError(b, err)
	countInfo := func() (calls int64) {
		for _, s := range servers {
			calls += s.CommandStats()["info"]
		}
		return calls
	}
	run := func(b *testing.B, name func(i int) string) {
		b.Helper()
		b.ReportAllocs()
		before := countInfo()
		for i := 0; b.Loop(); i++ {
			l, err := q.Acquire(b.Context(), request(name(i)))
			if err == nil {
				err = q.Release(b.Context(), l)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(100*float64(countInfo()-before)/float64(b.N*len(servers)), "%contended")
	}
	b.Run("new names", func(b *testing.B) { run(b, strconv.Itoa) })
	b.Run("one name", func(b *testing.B) { run(b, func(int) string { return "x" }) })
}
