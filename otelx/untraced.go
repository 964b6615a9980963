package otelx

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

//nolint:gochecknoinits // A store may send requests before New is called, and reads this without a lock.
func init() { untraced.Override = unsampledParent }

// withSpan has a value for the key of the current span, which package trace does not export, and for no other.
var withSpan = trace.ContextWithSpanContext(context.Background(), trace.SpanContext{})

// unsampledHalf is the second half of a trace id that both kinds of sampler by ratio drop, up to a ratio of 255/256.
// TraceIDRatioBased drops the highest halves, and a sampler by threshold those whose last 56 bits are lowest.
//
// Source: https://github.com/open-telemetry/opentelemetry-go/blob/main/sdk/trace/sampling.go
// Source: https://opentelemetry.io/docs/specs/otel/trace/tracestate-probability-sampling/
const unsampledHalf = 0xff << 56

// unsampledParent gives polls and renewals a parent that is not sampled, so that a ParentBased sampler
// drops their spans. The first half of its trace id is random, or a sampler that keeps everything would build
// one endless trace.
func unsampledParent(key any) any {
	if withSpan.Value(key) == nil {
		return nil
	}
	parent := trace.SpanContextConfig{SpanID: trace.SpanID{1}}
	binary.BigEndian.PutUint64(parent.TraceID[:8], rand.Uint64())
	binary.BigEndian.PutUint64(parent.TraceID[8:], unsampledHalf)
	return trace.ContextWithSpanContext(withSpan, trace.NewSpanContext(parent)).Value(key)
}
