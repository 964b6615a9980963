package traces_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// countingSampler is the SDK's default sampler, and counts the spans that it drops.
type countingSampler struct {
	sdktrace.Sampler
	dropped atomic.Int64
}

func (s *countingSampler) ShouldSample(p sdktrace.SamplingParameters) sdktrace.SamplingResult {
	result := s.Sampler.ShouldSample(p)
	if result.Decision == sdktrace.Drop {
		s.dropped.Add(1)
	}
	return result
}

// renewals counts the events of that kind.
type renewals struct{ atomic.Int64 }

func (*renewals) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (*renewals) End(context.Context, guard.Outcome)                      {}

func (r *renewals) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Renewed {
		r.Add(1)
	}
}

func (r *renewals) await(t *testing.T, more int64) {
	t.Helper()
	target := r.Load() + more
	require.Eventually(t, func() bool { return r.Load() >= target }, time.Minute, 10*time.Millisecond)
}

func TestLongCallsNeitherFillATraceNorStartOne(t *testing.T) {
	for name, server := range map[string]server{"Redis": redisServer, "PostgreSQL": postgresServer, "MariaDB": mariaDBServer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sampler, renewed := &countingSampler{Sampler: sdktrace.ParentBased(sdktrace.AlwaysSample())}, &renewals{}
			f := newFleet(t, server, sampler)
			ctx, root := f.tracer.Start(t.Context(), "main")
			defer root.End()
			ctx, cancel := context.WithCancel(ctx)
			var all sync.WaitGroup
			defer all.Wait()
			defer cancel()

			working := make(chan struct{}, 100)
			work := func(ctx context.Context) error {
				assert.True(t, trace.SpanContextFromContext(ctx).IsSampled(), "the work is still traced")
				working <- struct{}{}
				<-ctx.Done()
				return nil
			}
			const holders = 3
			for i, r := range f.replicas {
				g := r.With(guard.TTL(6*time.Second), guard.Observe(renewed))
				all.Go(func() { _ = guard.Lead(ctx, g.Name("leader"), work) })
				all.Go(func() {
					_ = job.Run(ctx, g.Name("job"), job.Every(time.Second), func(ctx context.Context, _ time.Time) error { return work(ctx) })
				})
				all.Go(func() {
					guard.WatchHolder(ctx, g.Name("leader"))(func(guard.State, error) bool { return true })
				})
				if i == 0 { // The other replicas are standbys from their start.
					all.Go(func() { _, _ = guard.OncePer(ctx, g.Name("once"), time.Hour, work) })
					require.Eventually(t, func() bool { return len(working) == holders }, time.Minute, 10*time.Millisecond)
				}
			}
			renewed.await(t, 2*holders)

			started, dropped := len(f.spans.Started()), sampler.dropped.Load()
			renewed.await(t, 2*holders)
			for _, s := range f.spans.Started()[started:] {
				t.Errorf("a span %q with the parent %v: %v", s.Name(), s.Parent().SpanID(), s.Attributes())
			}
			assert.Greater(t, sampler.dropped.Load()-dropped, int64(10), "the instrumentation has seen the requests")
		})
	}
}

func TestTheRequestsOfAFreeLockStayInItsTrace(t *testing.T) {
	for name, server := range map[string]server{"Redis": redisServer, "PostgreSQL": postgresServer} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, server, sdktrace.ParentBased(sdktrace.AlwaysSample()))
			r := f.serve(t, f.replicas[0], f.replicas[0].Name("free"), 0)
			var before, after bool
			for _, s := range f.spans.Started() {
				if s.Parent().SpanID() == r.lockSpan {
					before, after = before || s.StartTime().Before(r.over), after || s.StartTime().After(r.left)
				}
			}
			assert.True(t, before, "the acquisition")
			assert.True(t, after, "the release")
		})
	}
}
