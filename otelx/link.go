package otelx

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
)

// carrier is the one header that is kept beside a lease. Tracestate has no bound
// that would let it be stored, and baggage is nobody else's business.
type carrier string

const header = "traceparent"

func (c *carrier) Get(key string) string {
	if key == header {
		return string(*c)
	}
	return ""
}

func (c *carrier) Set(key, value string) {
	if key == header {
		*c = carrier(value)
	}
}

func (c *carrier) Keys() []string { return []string{header} }

func traceparent(ctx context.Context) string {
	var c carrier
	propagation.TraceContext{}.Inject(ctx, &c)
	return string(c)
}

// spanOf parses what was stored beside a lease. That may be anything, so the result may be invalid.
func spanOf(traceparent string) trace.SpanContext {
	if traceparent == "" {
		return trace.SpanContext{}
	}
	// Each hand-off parses two of these, so the form that this package stores avoids the propagator's allocations.
	ids, isVersion0 := strings.CutPrefix(traceparent, "00-")
	ids, isSampled := strings.CutSuffix(ids, "-01")
	if isVersion0 && isSampled {
		traceHex, spanHex, _ := strings.Cut(ids, "-")
		traceID, traceErr := trace.TraceIDFromHex(traceHex)
		spanID, spanErr := trace.SpanIDFromHex(spanHex)
		if traceErr != nil || spanErr != nil {
			return trace.SpanContext{}
		}
		return trace.NewSpanContext(trace.SpanContextConfig{TraceID: traceID, SpanID: spanID, TraceFlags: trace.FlagsSampled, Remote: true})
	}
	stored := carrier(traceparent)
	return trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), &stored))
}

// blocker returns who has kept the call out, or nil. A call that has spent no time behind a holder blames
// the one that it has met.
func (c *call) blocker(out guard.Outcome) *guard.Blocker {
	if out.Blocker != nil || c.met == nil {
		return out.Blocker
	}
	return &guard.Blocker{Holder: c.met.Holder, Trace: c.met.Trace, Token: c.met.Token, Kept: c.met.Kept}
}

// blamed appends the attributes that name the main blocker, which do not depend on its sampling.
func (o *observer) blamed(attrs []attribute.KeyValue, main *guard.Blocker) []attribute.KeyValue {
	if main == nil {
		return attrs
	}
	if main.Holder != "" && !o.hideNames {
		attrs = append(attrs, blockerLabelKey.String(strings.ToValidUTF8(main.Holder, "?"))) // OTLP refuses other text.
	}
	if main.Token != 0 {
		attrs = append(attrs, blockerTokenKey.Int64(int64(main.Token)))
	}
	if main.For > 0 {
		attrs = append(attrs, blockerTimeKey.Float64(main.For.Seconds()))
	}
	return attrs
}

// links leads to the spans of the blockers that were sampled, the longest first.
func (o *observer) links(main *guard.Blocker) (links []trace.Link) {
	if o.noLink {
		return nil
	}
	for b := main; b != nil; b = b.Next {
		span := spanOf(b.Trace)
		if !span.IsValid() {
			continue
		}
		attrs := []attribute.KeyValue{tokenKey.Int64(int64(b.Token)), blockerTimeKey.Float64(b.For.Seconds())}
		if b.Kept {
			attrs = append(attrs, keptKey.Bool(true))
		}
		links = append(links, trace.Link{SpanContext: span, Attributes: attrs})
	}
	return links
}

var handedOn = []attribute.KeyValue{handedOnKey.Bool(true)}

// linkSuccessor leads on to the call that got the lease from c. Other processes know only the call that
// got it from the store.
func (c *call) linkSuccessor(traceparent string) {
	if c == nil || c.o.noLink || !c.span.IsRecording() {
		return
	}
	if successor := spanOf(traceparent); successor.IsValid() {
		c.span.AddLink(trace.Link{SpanContext: successor, Attributes: handedOn})
	}
}
