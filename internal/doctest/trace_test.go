package doctest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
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

func TestTheReadmeShowsTheSpansThatAWaitProduces(t *testing.T) {
	enterRoot(t)
	synctest.Test(t, func(t *testing.T) {
		recorder := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder), sdktrace.WithSampler(sdktrace.AlwaysSample()))
		store := memstore.New()
		serve := func(replica, request string, takes time.Duration) {
			locks, err := guard.New(store, guard.Label(replica), guard.Observe(otelx.New(otelx.TracerProvider(provider))))
			assert.NoError(t, err)
			ctx, span := provider.Tracer("shop").Start(t.Context(), request)
			defer span.End()
			assert.NoError(t, guard.Do(ctx, locks.Class("order").Name("42"), func(context.Context) error {
				time.Sleep(takes)
				return nil
			}))
		}

		var requests sync.WaitGroup
		requests.Go(func() { serve("web-1:7", "POST /orders/42/refund", 3*time.Second) })
		time.Sleep(time.Second)
		requests.Go(func() { serve("web-2:7", "POST /orders/42/pay", 40*time.Millisecond) })
		requests.Wait()

		spans := recordedSpans(recorder.Ended())
		require.Len(t, spans, 5)
		recorded := spans.tree(trace.SpanID{}, 0)
		assert.Contains(t, readPages(t)["README.md"], "```text\n"+recorded+"```", "recorded:\n%s", recorded)
	})
}

type recordedSpans []sdktrace.ReadOnlySpan

// tree prints the spans below parent, with their durations, links and a few attributes.
func (all recordedSpans) tree(parent trace.SpanID, depth int) string {
	var text strings.Builder
	for _, span := range all {
		if span.Parent().SpanID() != parent {
			continue
		}
		name := span.Name()
		if depth > 0 {
			name = strings.Repeat("  ", depth-1) + "└ " + name
		}
		line := fmt.Sprintf("%-22s %6v  %s", name, span.EndTime().Sub(span.StartTime()), strings.Join(all.details(span), "  "))
		fmt.Fprintln(&text, strings.TrimRight(line, " "))
		text.WriteString(all.tree(span.SpanContext().SpanID(), depth+1))
	}
	return text.String()
}

func (all recordedSpans) details(span sdktrace.ReadOnlySpan) (details []string) {
	shown := map[string][]string{"lock order": {"name", "outcome"}, "wait order": {"blocker.label"}}
	for _, a := range span.Attributes() {
		key := strings.TrimPrefix(string(a.Key), "distributed_lock.")
		if slices.Contains(shown[span.Name()], key) {
			details = append(details, key+"="+a.Value.String())
		}
	}
	for _, link := range span.Links() {
		target := all.byID(link.SpanContext.SpanID())
		details = append(details, fmt.Sprintf("link: %q of %s", target.Name(), all.byID(target.Parent().SpanID()).Name()))
	}
	return details
}

func (all recordedSpans) byID(id trace.SpanID) sdktrace.ReadOnlySpan {
	return all[slices.IndexFunc(all, func(span sdktrace.ReadOnlySpan) bool { return span.SpanContext().SpanID() == id })]
}
