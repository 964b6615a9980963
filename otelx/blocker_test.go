package otelx_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/untraced"
	"github.com/holdfast-go/holdfast/otelx"
)

// inTurn makes calls that work for so long one after the other, and returns the telemetry of each.
func inTurn(t *testing.T, works []time.Duration, opts ...otelx.Option) (calls []*telemetry) {
	t.Helper()
	g, err := guard.New(memstore.New())
	require.NoError(t, err)
	for _, work := range works {
		tel := newTelemetry(opts...)
		calls = append(calls, tel)
		go func() { assert.NoError(t, guard.Do(t.Context(), g.With(guard.Observe(tel)).Name("a"), sleep(work))) }()
		synctest.Wait()
	}
	time.Sleep(time.Hour)
	return calls
}

func TestAWaitLinksToItsEightLongestHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var works []time.Duration
		for _, seconds := range []int{1, 9, 2, 8, 3, 7, 4, 6, 5, 10, 0} {
			works = append(works, time.Duration(seconds)*time.Second)
		}
		calls := inTurn(t, works)
		links := calls[10].span(t, "wait").Links()
		require.Len(t, links, 8)
		for i, holder := range []int{9, 1, 3, 5, 7, 8, 6, 4} {
			assert.Equal(t, calls[holder].span(t, "lock").SpanContext().SpanID(), links[i].SpanContext.SpanID())
			assert.Contains(t, links[i].Attributes, attribute.Float64("distributed_lock.blocker.duration", works[holder].Seconds()))
		}
	})
}

func TestAHolderSaysThatItBlockedOthersAndWhoGotItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		works := []time.Duration{time.Millisecond, 3 * time.Second, 0}
		calls := inTurn(t, works)
		brief, slow, last := calls[0].span(t, "lock"), calls[1].span(t, "lock"), calls[2].span(t, "lock")
		require.Len(t, brief.Links(), 1)
		assert.Equal(t, slow.SpanContext().SpanID(), brief.Links()[0].SpanContext.SpanID())
		assert.Equal(t, []attribute.KeyValue{attribute.Bool("distributed_lock.handed_on", true)}, brief.Links()[0].Attributes)
		assert.Empty(t, slow.Links(), "it has released its lease")
		assert.Subset(t, slow.Attributes(), []attribute.KeyValue{
			attribute.Int("distributed_lock.blocked_calls", 1), attribute.Float64("distributed_lock.hold.duration", 3),
		})
		assert.NotContains(t, fmt.Sprint(last.Attributes()), "blocked_calls")
		assert.Empty(t, inTurn(t, works, otelx.NoHolderLink())[0].span(t, "lock").Links())
	})
}

func TestACallNamesAHolderThatWasNotSampled(t *testing.T) {
	for name, wait := range map[string]time.Duration{"wait order": time.Second, "lock order": 0} {
		for _, opts := range [][]otelx.Option{nil, {otelx.HideNames()}} {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t, newTelemetry(opts...))
				other, err := guard.New(s.faults, guard.Label("billing-7"))
				require.NoError(t, err)
				lock, err := guard.Acquire(t.Context(), other.Name("order", "42"))
				require.NoError(t, err)
				require.ErrorIs(t, guard.Do(t.Context(), s.name().Wait(wait), nothing), guard.ErrHeld)

				span := s.span(t, name)
				assert.Empty(t, span.Links())
				assert.Contains(t, span.Attributes(), attribute.Int64("distributed_lock.blocker.fencing_token", int64(fence.From(lock.Context()))))
				if opts == nil {
					assert.Contains(t, span.Attributes(), attribute.String("distributed_lock.blocker.label", "billing-7"))
				} else {
					assert.NotContains(t, fmt.Sprint(span.Attributes(), span.Status()), "billing-7")
				}
				require.NoError(t, lock.Release())
			})
		}
	}
}

// byThreshold is the ProbabilitySampler of OpenTelemetry's specification, which keeps that share of all traces.
type byThreshold float64

func (byThreshold) Description() string { return "byThreshold" }

func (ratio byThreshold) ShouldSample(p sdktrace.SamplingParameters) sdktrace.SamplingResult {
	const values = 1 << 56
	randomness, threshold := binary.BigEndian.Uint64(p.TraceID[8:])%values, uint64((1-ratio)*values)
	if randomness < threshold {
		return sdktrace.NeverSample().ShouldSample(p)
	}
	return sdktrace.AlwaysSample().ShouldSample(p)
}

func TestWhatEachSamplerDoesWithAPoll(t *testing.T) {
	poll := func(sampler sdktrace.Sampler) trace.SpanContext {
		_, span := sdktrace.NewTracerProvider(sdktrace.WithSampler(sampler)).Tracer("client").Start(untraced.Background, "poll")
		defer span.End()
		return span.SpanContext()
	}
	assert.False(t, poll(sdktrace.ParentBased(sdktrace.AlwaysSample())).IsSampled())
	for _, ratio := range []float64{1e-9, .5, .99} {
		assert.False(t, poll(sdktrace.TraceIDRatioBased(ratio)).IsSampled(), ratio)
		assert.False(t, poll(byThreshold(ratio)).IsSampled(), ratio)
	}
	first, second := poll(sdktrace.AlwaysSample()), poll(sdktrace.AlwaysSample())
	assert.NotEqual(t, first.TraceID(), second.TraceID(), "no trace grows for ever")
}

func TestPollsAndRenewalsKeepTheCallersValuesButNotItsSpan(t *testing.T) {
	type tenantKey struct{}
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, newTelemetry())
		sampled := make(chan bool, 10)
		note := func(ctx context.Context) {
			assert.Equal(t, "acme", ctx.Value(tenantKey{}))
			sampled <- trace.SpanContextFromContext(ctx).IsSampled()
		}
		s.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			note(ctx)
			return s.Store.Acquire(ctx, r)
		}
		s.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			note(ctx)
			return s.Store.Renew(ctx, l)
		}
		s.rival(t, time.Second)
		require.NoError(t, guard.Do(context.WithValue(t.Context(), tenantKey{}, "acme"), s.name(), sleep(1500*time.Millisecond)))
		require.Len(t, sampled, 3)
		assert.Equal(t, []bool{true, false, false}, []bool{<-sampled, <-sampled, <-sampled})
	})
}
