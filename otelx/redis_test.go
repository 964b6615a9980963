package otelx_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Two processes, one Redis: whoever waits, or is refused, in one of them is
// linked to the span that holds the lock in the other.
func TestWaiterIsLinkedToTheHolderInAnotherProcess(t *testing.T) {
	server := redistest.Start(t)
	tel := newTelemetry()
	met := make(chan struct{}, 1)
	store, err := redisstore.New(server.Client(t))
	require.NoError(t, err)
	name := func(opts ...guard.Option) guard.Name {
		g, err := guard.New(store, opts...)
		require.NoError(t, err)
		return g.Class("order").Name("42")
	}

	other := proc.UseChild(t, proc.Command{Args: []string{server.Addr()}, Env: []string{partVar + "=holder"}, Stderr: os.Stderr})
	span, err := other.Out.ReadString('\n')
	require.NoError(t, err)

	ran, err := guard.Try(t.Context(), name(guard.Observe(tel)), nothing)
	require.NoError(t, err)
	require.False(t, ran)
	done := make(chan error, 1)
	go func() { done <- guard.Do(t.Context(), name(guard.Observe(tel, meeting(met))), nothing) }()
	<-met
	require.NoError(t, other.In.Close())
	require.NoError(t, <-done)
	require.NoError(t, other.Wait())

	require.Len(t, tel.all(), 3)
	for i, want := range []string{"lock order", "wait order"} { // refused, then waited
		s := tel.all()[i]
		assert.Equal(t, want, s.Name())
		require.Len(t, s.Links(), 1)
		link := s.Links()[0].SpanContext
		assert.Equal(t, span, fmt.Sprintln(link.TraceID(), link.SpanID()))
		assert.True(t, link.IsRemote())
	}
}

// holder holds the lock until its input ends, and says under which span.
func holder() {
	rdb := redis.NewClient(&redis.Options{Addr: os.Args[1]})
	store, err := redisstore.New(rdb)
	check(err)
	locks, err := guard.New(store, guard.Observe(newTelemetry()))
	check(err)
	orders := locks.Class("order")
	err = orders.Err()
	check(err)
	check(guard.Do(context.Background(), orders.Name("42"), func(ctx context.Context) error {
		span := trace.SpanFromContext(ctx).(sdktrace.ReadOnlySpan) //nolint:forcetypeassert // ours
		if span.Name() != "lock order" {
			return fmt.Errorf("the work runs under %q", span.Name())
		}
		fmt.Println(span.SpanContext().TraceID(), span.SpanContext().SpanID())
		_, err := io.Copy(io.Discard, os.Stdin)
		return err
	}))
	check(locks.Close(context.Background()))
}

// meeting says when a call has met a holder.
type meeting chan struct{}

func (m meeting) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (m meeting) End(context.Context, guard.Outcome)                      {}
func (m meeting) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Waiting {
		m <- struct{}{}
	}
}
