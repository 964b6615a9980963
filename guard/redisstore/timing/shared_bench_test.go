package timing_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// BenchmarkShared measures how long Shared callers of one name take until all are inside, over a
// link with a round trip of 2 ms. It fails if the median is above 100 ms for each 1,000 callers:
//
//	go test ./guard/redisstore/timing -run '^$' -bench Shared -benchtime 5x
func BenchmarkShared(b *testing.B) {
	for _, callers := range []int{1000, 10_000} {
		b.Run(strconv.Itoa(callers), func(b *testing.B) {
			far := link.Start(b, redistest.Start(b).Addr())
			far.Delay(time.Millisecond, time.Millisecond)
			g := newGuard(b, redistest.ClientAt(b, far.Addr()), guard.Shared(), guard.Wait(time.Minute))
			var ms []float64
			for b.Loop() {
				ms = append(ms, 1000*untilAllInside(b, g.Name(redistest.Unique(b)), callers).Seconds())
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(ms[0], "cold-ms")
			b.ReportMetric(medianOf(ms), "median-ms")
			assert.LessOrEqual(b, medianOf(ms), float64(callers)/10, "ms of each round: %.0f", ms)
		})
	}
}

func untilAllInside(b *testing.B, n guard.Name, callers int) time.Duration {
	var outside, running sync.WaitGroup
	defer running.Wait()
	leave := make(chan struct{})
	defer close(leave)
	outside.Add(callers)
	start := time.Now()
	for range callers {
		running.Go(func() {
			arrived := sync.OnceFunc(outside.Done)
			defer arrived()
			assert.NoError(b, guard.Do(b.Context(), n, func(context.Context) error {
				arrived()
				<-leave
				return nil
			}))
		})
	}
	outside.Wait()
	return time.Since(start)
}
