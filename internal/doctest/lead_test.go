package doctest_test

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/otelx"
)

// leadAsInTheManual has the loop that docs/jobs.md quotes.
func leadAsInTheManual(ctx context.Context, locks *guard.Guard, tracer trace.Tracer, reconcile func(context.Context) error) error {
	err := guard.Lead(ctx, locks.With(guard.Label("10.0.0.7:8080")).Name("reconciler"), func(ctx context.Context) error {
		for ctx.Err() == nil {
			pass, span := tracer.Start(ctx, "reconcile", trace.WithNewRoot()) // Otherwise the whole term is one trace.
			if err := reconcile(pass); err != nil {
				slog.Error("reconcile", "error", err) // To return it would end Lead on this replica.
			}
			span.End()
			time.Sleep(time.Second)
		}
		return nil
	})
	return err
}

func TestEachPassOfTheManualsLeaderIsATraceAndStillHoldsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
		locks, err := guard.New(memstore.New(), guard.Observe(otelx.New(otelx.TracerProvider(provider))))
		require.NoError(t, err)
		defer locks.Close(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()

		assert.NoError(t, leadAsInTheManual(ctx, locks, provider.Tracer("shop"), func(ctx context.Context) error {
			assert.True(t, guard.Holds(ctx, locks.Name("reconciler")))
			return guard.Do(ctx, locks.Class("order").Name("42"), func(context.Context) error { return nil })
		}))

		traces := map[trace.TraceID][]string{}
		for _, span := range recorder.Ended() {
			id := span.SpanContext().TraceID()
			traces[id] = append(traces[id], span.Name())
		}
		pass, term := []string{"lock order", "reconcile"}, []string{"lock"}
		assert.ElementsMatch(t, [][]string{pass, pass, pass, term}, slices.Collect(maps.Values(traces)))
	})
}
