package mysqlstore_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// together runs caller in that many processes at once. Each has a new store, which is closed afterwards.
func together(tb testing.TB, dsn string, processes int, caller func(*guard.Guard)) {
	tb.Helper()
	var all sync.WaitGroup
	for range processes {
		store, err := mysqlstore.Open("mysql", dsn)
		require.NoError(tb, err)
		g, err := guard.New(store)
		require.NoError(tb, err)
		all.Go(func() {
			caller(g)
			assert.NoError(tb, g.Close(tb.Context()))
			assert.NoError(tb, store.Close())
		})
	}
	all.Wait()
}

// serveOnce lets that many processes take one name once, and returns when the last was served.
func serveOnce(tb testing.TB, dsn, name string, processes int) time.Duration {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	together(tb, dsn, processes, func(g *guard.Guard) { assert.NoError(tb, guard.Do(ctx, g.Name(name), nothing)) })
	return time.Since(began)
}

// rateInALoop returns the grants per second of processes that take one name without a pause. It begins to
// count once they have connected, since serveOnce measures the start.
func rateInALoop(tb testing.TB, dsn, name string, processes int) float64 {
	tb.Helper()
	const warmUp, length = 2 * time.Second, 10 * time.Second
	began := time.Now()
	ctx, cancel := context.WithTimeout(tb.Context(), warmUp+length)
	defer cancel()
	var grants atomic.Int64
	together(tb, dsn, processes, func(g *guard.Guard) {
		for ctx.Err() == nil {
			err := guard.Do(ctx, g.Name(name), nothing)
			if err == nil && time.Since(began) > warmUp {
				grants.Add(1)
			}
		}
	})
	return float64(grants.Load()) / length.Seconds()
}

// BenchmarkCrowd measures 100 processes on one lock, with durable commits. It fails unless all are served
// once within 15 s, and they reach half the rate of 10 processes in a loop. It needs the machine for itself.
func BenchmarkCrowd(b *testing.B) {
	for _, flavor := range []mysqlserver.Flavor{mysqlserver.MySQL, mysqlserver.MariaDB} {
		b.Run(string(flavor), func(b *testing.B) {
			server := mysqlserver.Use(b, flavor, "--log-bin=binlog", "--sync-binlog=1")
			sqltest.Open(b, "mysql", server.DSN(), mysqlstore.Schema())
			var slowest time.Duration
			var few, many float64
			for run := 0; b.Loop(); run++ {
				slowest = max(slowest, serveOnce(b, server.DSN(), fmt.Sprint("once", run), 100))
				few += rateInALoop(b, server.DSN(), fmt.Sprint("few", run), 10)
				many += rateInALoop(b, server.DSN(), fmt.Sprint("many", run), 100)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(slowest.Seconds(), "s/100-once")
			b.ReportMetric(few/float64(b.N), "grants/s-of-10")
			b.ReportMetric(many/float64(b.N), "grants/s-of-100")
			b.ReportMetric(many/few, "ratio")
			assert.Less(b, slowest, 15*time.Second)
			assert.GreaterOrEqual(b, many/few, 0.5, "%.0f and %.0f grants a second", few/float64(b.N), many/float64(b.N))
		})
	}
}
