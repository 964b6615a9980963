package otelx

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	semconv "go.opentelemetry.io/otel/semconv/v1.40.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// ScopeName is the instrumentation scope of all spans and metrics.
const ScopeName = "github.com/holdfast-go/holdfast/otelx"

// Option configures an Observer.
type Option interface{ otelOption() }

type option func(*config)

func (option) otelOption() {}

type config struct {
	tracers   trace.TracerProvider
	meters    metric.MeterProvider
	hideNames bool
	noLink    bool
}

// TracerProvider sets where spans go. The default, also for nil, is the global
// provider.
func TracerProvider(p trace.TracerProvider) Option {
	return option(func(c *config) {
		if p != nil {
			c.tracers = p
		}
	})
}

// MeterProvider sets where metrics go. The default, also for nil, is the global
// provider.
func MeterProvider(p metric.MeterProvider) Option {
	return option(func(c *config) {
		if p != nil {
			c.meters = p
		}
	})
}

// HideNames keeps the names of locks, the labels of their holders and the texts of errors
// off spans. The metrics of a job then have its class in place of its name. Other metrics
// never have any of these.
func HideNames() Option { return option(func(c *config) { c.hideNames = true }) }

// NoHolderLink stores no traceparent beside the leases of this process, and
// makes no links to other holders. A wait still has the label and token of its blocker.
func NoHolderLink() Option { return option(func(c *config) { c.noLink = true }) }

// New returns an Observer that makes spans and metrics. It is safe for concurrent
// use. Share one among all Guards of a program: each Observer has its own limit of 100 classes,
// and the OpenTelemetry SDK merges the series of an instrument beyond 2,000 into one.
//
// An instrument that cannot be made is reported to otel.Handle and left out; nothing that goes wrong in telemetry
// reaches a lock. Without an SDK a call costs what starting a span costs, and
// nothing is measured.
func New(opts ...Option) guard.Observer {
	c := config{tracers: otel.GetTracerProvider(), meters: otel.GetMeterProvider()}
	for _, o := range opts {
		if set, ok := o.(option); ok {
			set(&c)
		}
	}
	return &observer{
		config:      c,
		tracer:      c.tracers.Tracer(ScopeName, trace.WithInstrumentationVersion(moduleVersion()), trace.WithSchemaURL(semconv.SchemaURL)),
		instruments: newInstruments(meterOf(c.meters)),
		jobs:        sync.OnceValue(func() *jobMetrics { return jobMetricsOf(c.meters) }),
		classes:     newClasses(),
	}
}

func meterOf(p metric.MeterProvider) metric.Meter {
	return p.Meter(ScopeName, metric.WithInstrumentationVersion(moduleVersion()), metric.WithSchemaURL(semconv.SchemaURL))
}

// moduleVersion is what the program was built with, "" if that is unknown.
func moduleVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path != "" && strings.HasPrefix(ScopeName, m.Path+"/") {
			return m.Version
		}
	}
	return ""
}

type observer struct {
	config
	instruments

	tracer  trace.Tracer
	classes classes
	jobs    func() *jobMetrics
}

// Begin starts the lock span. The call has a state of its own only if somebody
// listens, or if that of a call around it would be found instead.
func (o *observer) Begin(ctx context.Context, g guard.Call) context.Context {
	outer := o.callOf(ctx)
	class := o.classes.of(g.Class)
	spanCtx, span := o.tracer.Start(ctx, class.lock, class.start...)
	if isStandIn(ctx, span) { // It would hide the caller's span from the work.
		spanCtx = ctx
	}
	if outer == nil && !span.IsRecording() && !o.counts(ctx) {
		return spanCtx
	}
	g.At = time.Now() // a wait span must not begin before its parent
	c := &call{Context: spanCtx, o: o, about: g, class: class, span: span}
	if span.IsRecording() {
		span.SetAttributes(o.described(make([]attribute.KeyValue, 0, 2), g)...)
		if span.SpanContext().IsSampled() && !o.noLink {
			c.Context = guard.WithTrace(spanCtx, traceparent(spanCtx))
			return c
		}
	}
	if outer != nil {
		c.Context = guard.WithTrace(spanCtx, "") // or others would be sent to the span of the lock around it
	}
	return c
}

// isStandIn reports whether span comes from a no-op tracer, which repeats the id of the span in parent or has none.
// A span that a sampler has dropped has an id of its own.
func isStandIn(parent context.Context, span trace.Span) bool {
	if span.IsRecording() {
		return false
	}
	id := span.SpanContext().SpanID()
	return !id.IsValid() || id == trace.SpanContextFromContext(parent).SpanID()
}

func (o *observer) Event(ctx context.Context, e guard.Event) {
	c := o.callOf(ctx)
	if c != nil {
		ctx = c
	}
	class := o.classes.of(e.Class)
	switch e.Kind {
	case guard.Waiting:
		c.wait(e.Holder)
	case guard.Granted:
		c.enter(e.At.Sub(e.Call.At), e.Blocker)
	case guard.HandedOn:
		c.linkSuccessor(e.Successor)
	case guard.Renewed:
		count(ctx, o.renewals, class, nil)
	case guard.RenewFailed:
		count(ctx, o.renewals, class, e.Err)
	case guard.Lost:
		if !wasEndedByGuard(e.Err) {
			count(ctx, o.renewals, class, e.Err)
		}
		c.lose()
	case guard.OutcomeUnknown:
		if !hasOwnAlert(e.Err) {
			count(ctx, o.renewals, class, guard.ErrLost)
		}
	case guard.RunFailed:
		if c != nil {
			c.span.SetAttributes(runFailedKey.Bool(true))
		}
	case guard.Stale:
		count(ctx, o.rejections, class, nil)
	case guard.ReleaseFailed: // The end of the call reports it.
	}
}

func (o *observer) End(ctx context.Context, out guard.Outcome) {
	o.callOf(ctx).end(out)
}

// wasEndedByGuard reports whether err is a loss in which no renewal has failed.
func wasEndedByGuard(err error) bool {
	lost, is := errors.AsType[*guard.LostError](err)
	return is && slices.Contains([]string{guard.LostMaxHold, guard.LostNotStored, guard.LostShutdown}, lost.Reason)
}

// hasOwnAlert reports whether the cause of an unknown outcome was counted when it happened, as a lost lease or a refused token.
func hasOwnAlert(cause error) bool {
	if _, isLoss := errors.AsType[*guard.LostError](cause); isLoss {
		return !wasEndedByGuard(cause)
	}
	return errors.Is(cause, fence.ErrStale) && !errors.Is(cause, guard.ErrLost)
}
