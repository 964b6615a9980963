package otelx

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"

	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

//nolint:gochecknoinits // A store may send requests before New is called, and reads this without a lock.
func init() { untraced.Override = unsampledParent }

// withSpan has a value for the key of the current span, which package trace does not export, and for no other.
var withSpan = trace.ContextWithSpanContext(context.Background(), trace.SpanContext{})

// unsampledParent gives polls and renewals a parent that is not sampled, so that a ParentBased sampler
// drops their spans. TraceIDRatioBased looks only at the second half of the trace id, and drops the highest
// value. The first half is random, or a sampler that keeps everything would build one endless trace.
//
// Source: https://github.com/open-telemetry/opentelemetry-go/blob/main/sdk/trace/sampling.go
func unsampledParent(key any) any {
	if withSpan.Value(key) == nil {
		return nil
	}
	parent := trace.SpanContextConfig{SpanID: trace.SpanID{1}}
	binary.BigEndian.PutUint64(parent.TraceID[:8], rand.Uint64())
	binary.BigEndian.PutUint64(parent.TraceID[8:], math.MaxUint64)
	return trace.ContextWithSpanContext(withSpan, trace.NewSpanContext(parent)).Value(key)
}
