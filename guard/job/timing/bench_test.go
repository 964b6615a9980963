//go:build unix

// Package timing_test measures many jobs on a real Redis:
//
//	go test ./guard/job/timing -bench . -benchtime 1x
package timing_test

import (
	"context"
	"encoding/json"
	"flag"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

var idle = flag.Duration("idle", time.Minute, "how long requests of idle jobs are counted; 5m includes their periodic read")

const replicas = 3

func TestMain(m *testing.M) { tier.RunTiming(m) }

// BenchmarkJobs fails if it misses a target. Its replicas have their own clients, but share a process.
func BenchmarkJobs(b *testing.B) {
	limit := time.Second
	b.Run("1000", func(b *testing.B) {
		took := measure(b, 1000)
		assert.LessOrEqual(b, took, limit, "until all have begun")
		limit = min(limit, took*3/2) // Linear growth, with a margin for noise.
	})
	b.Run("10000", func(b *testing.B) {
		assert.LessOrEqual(b, measure(b, 10_000), 10*limit, "until all have begun")
	})
}

// daily is due at that time of each day.
type daily struct{ at time.Time }

func (d daily) Next(t time.Time) time.Time {
	offset := d.at.Sub(d.at.Truncate(24 * time.Hour))
	return job.Every(24 * time.Hour).Next(t.Add(-offset)).Add(offset)
}

// measure returns how long after their common due time the last job began.
func measure(b *testing.B, jobs int) time.Duration {
	server := redistest.Start(b)
	var guards [replicas]*guard.Guard
	for i := range guards {
		store, err := redisstore.New(server.Client(b))
		require.NoError(b, err)
		guards[i], err = guard.New(store)
		require.NoError(b, err)
	}
	fillHistories(b, guards[0], jobs)

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	calls, begun := make([]atomic.Int32, jobs), make(chan time.Time, replicas*jobs)
	before := memory()
	settled := time.Now().Add(10*time.Second + time.Duration(jobs)*2*time.Millisecond)
	due := settled.Add(*idle + 2*time.Second).Truncate(time.Second)
	for i := range jobs {
		for _, locks := range guards {
			running.Go(func() {
				err := job.Run(ctx, locks.Name("report", strconv.Itoa(i)), daily{due}, func(context.Context, time.Time) error {
					assert.EqualValues(b, 1, calls[i].Add(1))
					begun <- time.Now()
					return nil
				})
				assert.ErrorIs(b, err, context.Canceled)
			})
		}
	}

	time.Sleep(time.Until(settled))
	server.ResetStats()
	size := (memory() - before) / float64(replicas*jobs)
	time.Sleep(time.Until(settled.Add(*idle)))
	rate := requests(server) / float64(replicas*jobs) / idle.Minutes()

	server.ResetStats()
	cpu := cpuTime(b)
	var took time.Duration
	timeout := time.After(time.Minute)
	for i := range jobs {
		select {
		case at := <-begun:
			took = max(took, at.Sub(due))
		case <-timeout:
			b.Fatalf("only %d jobs have begun", i)
		}
	}
	cpu = cpuTime(b) - cpu
	sent := requests(server) / float64(jobs)
	require.Positive(b, sent, "requests are not counted")
	b.ReportMetric(float64(took), "ns/op")
	// A benchmark that fails prints its log, but no metrics.
	b.Logf("all began within %v, after %v of CPU time and %.1f requests each", took, cpu, sent)
	b.Logf("an idle job takes %.0f bytes and sends %.2f requests a minute on each replica", size, rate)
	assert.LessOrEqual(b, size, 16_000.0, "bytes")
	assert.LessOrEqual(b, rate, 1.0, "requests a minute")
	return took
}

// fillHistories gives each job a record of 20 runs.
func fillHistories(b *testing.B, locks *guard.Guard, jobs int) {
	template := locks.Name("template")
	for range 20 {
		require.NoError(b, job.RunNow(b.Context(), template, func(context.Context, time.Time) error { return nil }))
	}
	record, _, err := guard.Load[json.RawMessage](b.Context(), template)
	require.NoError(b, err)
	const writers = 50
	var writing sync.WaitGroup
	for first := range writers {
		writing.Go(func() {
			for i := first; i < jobs; i += writers {
				n := locks.Name("report", strconv.Itoa(i))
				assert.NoError(b, guard.Do(b.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, record) }))
			}
		})
	}
	writing.Wait()
}

// requests counts scripts, which is all that the store sends for a job.
func requests(server *redistest.Server) float64 {
	stats := server.CommandStats()
	return float64(stats["evalsha"] + stats["eval"])
}

// memory returns the bytes of live objects and stacks. The second collection empties the pools.
func memory() float64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse)
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
