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

// BenchmarkReplicas compares the rate of a store that waits for a replica with that of Replicas(0), for one caller and for 64.
// It fails unless 64 reach half of that rate, both with Replicas(1) and without options. The sides take turns on one primary
// with a replica, and a ratio is the median of those within one turn:
//
//	go test ./guard/redisstore/timing -run '^$' -bench Replicas -benchtime 15x
func BenchmarkReplicas(b *testing.B) {
	primary := redistest.Start(b)
	redistest.Replica(b, primary)
	open := func(waits bool, opts ...redisstore.Option) *guard.Guard {
		store, err := redisstore.New(primary.Client(b), opts...)
		require.NoError(b, err)
		g, err := guard.New(store)
		require.NoError(b, err)
		primary.ResetStats()
		callRate(b, g, 64) // The first calls open connections and load scripts.
		require.Equal(b, waits, primary.CommandStats()["wait"] > 0)
		return g
	}
	plain, confirmed, byDefault := open(false, redisstore.Replicas(0)), open(true, redisstore.Replicas(1)), open(true)

	for _, load := range []struct {
		callers    int
		leastRatio float64
	}{{callers: 1}, {callers: 64, leastRatio: 0.5}} {
		b.Run("callers="+strconv.Itoa(load.callers), func(b *testing.B) {
			var rates, withOption, withoutOptions []float64
			for b.Loop() {
				rate := callRate(b, plain, load.callers)
				rates = append(rates, rate)
				withOption = append(withOption, callRate(b, confirmed, load.callers)/rate)
				withoutOptions = append(withoutOptions, callRate(b, byDefault, load.callers)/rate)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(medianOf(rates), "plain-calls/s")
			b.ReportMetric(medianOf(withOption), "ratio")
			b.ReportMetric(medianOf(withoutOptions), "default-ratio")
			assert.GreaterOrEqual(b, medianOf(withOption), load.leastRatio, "with Replicas(1): %.2f", withOption)
			assert.GreaterOrEqual(b, medianOf(withoutOptions), load.leastRatio, "without options: %.2f", withoutOptions)
		})
	}
}

// callRate returns the calls per second of the given number of goroutines, each with its own name.
func callRate(b *testing.B, g *guard.Guard, goroutines int) float64 {
	var calls atomic.Int64
	var callers sync.WaitGroup
	start := time.Now()
	for i := range goroutines {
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
