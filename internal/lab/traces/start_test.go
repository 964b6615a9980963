package traces_test

import (
	"testing"

	"github.com/redis/go-redis/extra/redisotel/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// bystander is a hook of the program, which New has to try.
type bystander struct{}

func (bystander) DialHook(next redis.DialHook) redis.DialHook { return next }

func (bystander) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (bystander) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// The sampler that keeps everything also stands for a program without package otelx.
func TestTryingTheHooksOfARedisClientMakesNoSpan(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	tracers := sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.AlwaysSample()), sdktrace.WithSpanProcessor(spans))
	client := redistest.Start(t).Client(t)
	require.NoError(t, redisotel.InstrumentTracing(client, redisotel.WithTracerProvider(tracers)))
	client.AddHook(bystander{})
	_, err := redisstore.New(client)
	require.NoError(t, err)
	assert.Empty(t, spans.Started())

	require.NoError(t, client.Ping(t.Context()).Err())
	assert.NotEmpty(t, spans.Started(), "the client is traced")
}
