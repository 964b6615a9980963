package traces_test

import (
	"testing"

	"github.com/redis/go-redis/extra/redisotel/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The sampler that keeps everything also stands for a program without package otelx.
func TestTryingTheHooksOfARedisClientMakesNoSpan(t *testing.T) {
	address := redistest.Start(t).Addr()
	for name, c := range map[string]struct {
		sampler sdktrace.Sampler
		options []redisotel.TracingOption
	}{
		"default filter": {sampler: sdktrace.AlwaysSample()},
		"no filter": {sdktrace.ParentBased(sdktrace.AlwaysSample()), []redisotel.TracingOption{
			redisotel.WithCommandFilter(nil), redisotel.WithCommandsFilter(nil),
		}},
	} {
		t.Run(name, func(t *testing.T) {
			spans := tracetest.NewSpanRecorder()
			tracers := sdktrace.NewTracerProvider(sdktrace.WithSampler(c.sampler), sdktrace.WithSpanProcessor(spans))
			client := redistest.ClientAt(t, address)
			require.NoError(t, redisotel.InstrumentTracing(client, append(c.options, redisotel.WithTracerProvider(tracers))...))
			_, err := redisstore.New(client)
			require.NoError(t, err)
			assert.Empty(t, spans.Started())

			require.NoError(t, client.Ping(t.Context()).Err())
			assert.NotEmpty(t, spans.Started(), "the client is traced")
		})
	}
}
