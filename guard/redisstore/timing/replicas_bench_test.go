package timing_test

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// BenchmarkReplicas fails unless 64 names reach half the rate of Replicas(0), both with Replicas(1) and without options.
// The sides take turns on one primary with a replica, and the figures are medians:
//
//	go test ./guard/redisstore/timing -run '^$' -bench Replicas -benchtime 5x
func BenchmarkReplicas(b *testing.B) {
	primary := redistest.Start(b)
	redistest.Replica(b, primary)
	open := func(waits bool, opts ...redisstore.Option) *guard.Guard {
		store, err := redisstore.New(primary.Client(b), opts...)
		require.NoError(b, err)
		g, err := guard.New(store)
		require.NoError(b, err)
		primary.ResetStats()
		callRate(b, g) // The first calls open connections and load scripts.
		require.Equal(b, waits, primary.CommandStats()["wait"] > 0)
		return g
	}
	plain, confirmed, byDefault := open(false, redisstore.Replicas(0)), open(true, redisstore.Replicas(1)), open(true)

	var without, with, found []float64
	for b.Loop() {
		without, with = append(without, callRate(b, plain)), append(with, callRate(b, confirmed))
		found = append(found, callRate(b, byDefault))
	}
	defaultRatio := medianOf(found) / medianOf(without)
	b.ReportMetric(defaultRatio, "default-ratio")
	assert.GreaterOrEqual(b, defaultRatio, 0.5, "calls/s without options: %.0f, without waiting: %.0f", found, without)
	ratio := medianOf(with) / medianOf(without)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(medianOf(without), "plain-calls/s")
	b.ReportMetric(medianOf(with), "replicas-calls/s")
	b.ReportMetric(ratio, "ratio")
	assert.GreaterOrEqual(b, ratio, 0.5, "calls/s with the option: %.0f, without: %.0f", with, without)
}

// callRate returns the calls per second of 64 goroutines with a name each.
func callRate(b *testing.B, g *guard.Guard) float64 {
	var calls atomic.Int64
	var callers sync.WaitGroup
	start := time.Now()
	for i := range 64 {
		callers.Go(func() {
			n := g.Name(strconv.Itoa(i)).Wait(time.Minute)
			for time.Since(start) < time.Second {
				if err := guard.Do(b.Context(), n, nothing); err != nil {
					b.Error(err)
					return
				}
				calls.Add(1)
			}
		})
	}
	callers.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds()
}

func medianOf(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
