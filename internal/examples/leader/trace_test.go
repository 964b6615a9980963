package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/otelx"
)

func TestEachPassIsATraceThatLinksToTheTerm(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)))
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New(), guard.Observe(otelx.New()))
		require.NoError(t, err)
		defer locks.Close(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), 950*time.Millisecond)
		defer cancel()
		name := locks.Name("reconciler")
		err = guard.Lead(ctx, name, func(ctx context.Context) error { return lead(ctx, name) })
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})

	spans := recorder.Ended()
	require.Len(t, spans, 11)
	passes, term := spans[:10], spans[10].SpanContext()
	traces := map[trace.TraceID]bool{term.TraceID(): true}
	for _, span := range passes {
		traces[span.SpanContext().TraceID()] = true
		require.Len(t, span.Links(), 1)
		assert.Equal(t, term, span.Links()[0].SpanContext)
	}
	assert.Len(t, traces, len(spans))
}
