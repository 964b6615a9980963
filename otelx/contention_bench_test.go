package otelx_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/otelx"
)

// BenchmarkHandOff measures one call while so many goroutines take turns on one name. The store is in memory
// and the work is empty, so the time is that of the queue and the observer alone.
func BenchmarkHandOff(b *testing.B) {
	sampled := func(ratio float64) guard.Observer {
		tracers := sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.TraceIDRatioBased(ratio)))
		return otelx.New(otelx.MeterProvider(newTelemetry().meters), otelx.TracerProvider(tracers))
	}
	for _, row := range []struct {
		name     string
		observer guard.Observer
	}{{"unobserved", nil}, {"tenth sampled", sampled(.1)}, {"all sampled", sampled(1)}} {
		for _, waiters := range []int{64, 1_000, 10_000} {
			b.Run(fmt.Sprintf("%s/%d", row.name, waiters), func(b *testing.B) {
				name, _ := costOf(b, row.observer)
				takeTurns(b, name, waiters)
			})
		}
	}
}

// takeTurns times b.N calls, after two rounds in which the queue fills.
func takeTurns(b *testing.B, name guard.Name, waiters int) {
	b.Helper()
	b.ReportAllocs()
	var done atomic.Bool
	calls := -2 * waiters // The lock protects it.
	work := func(context.Context) error {
		calls++
		switch calls {
		case 0:
			b.ResetTimer()
		case b.N:
			b.StopTimer()
			done.Store(true)
		}
		return nil
	}
	gate, err := guard.Acquire(b.Context(), name)
	require.NoError(b, err)
	var started, all sync.WaitGroup
	started.Add(waiters)
	for range waiters {
		all.Go(func() {
			started.Done()
			for !done.Load() {
				if err := guard.Do(context.Background(), name, work); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	started.Wait()
	require.NoError(b, gate.Release())
	all.Wait()
}
