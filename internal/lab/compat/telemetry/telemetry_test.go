// Package telemetry_test compares the metrics and spans of package otelx with the golden files.
package telemetry_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/otelx"
)

var golden = flag.String("golden", "*", "pattern of the directories in ../testdata to compare with")

var workloads = []func(*testing.T, guard.Observer){jobWorkload, workload, handOffWorkload}

// Each line of telemetry.txt is one fact, so an addition changes no existing line. With -v the
// test prints the facts that no file has yet.
func TestTelemetryMatchesGoldenFiles(t *testing.T) {
	seen := facts{}
	synctest.Test(t, func(t *testing.T) {
		spans, reader := tracetest.NewSpanRecorder(), metric.NewManualReader()
		observer := otelx.New(
			otelx.TracerProvider(trace.NewTracerProvider(trace.WithSpanProcessor(spans))),
			otelx.MeterProvider(metric.NewMeterProvider(metric.WithReader(reader))))
		for _, run := range workloads {
			run(t, observer)
		}
		for _, s := range spans.Ended() {
			seen.span(s)
		}
		var all metricdata.ResourceMetrics
		require.NoError(t, reader.Collect(t.Context(), &all))
		for _, scope := range all.ScopeMetrics {
			for _, m := range scope.Metrics {
				seen.metric(scope.Scope.Name, m)
			}
		}
	})

	files, _ := filepath.Glob(filepath.Join("../testdata", *golden, "telemetry.txt"))
	require.NotEmpty(t, files)
	unlisted := maps.Clone(seen)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for line := range strings.SplitSeq(string(text), "\n") {
			assert.True(t, line == "" || line[0] == '#' || seen[line], "%s: no longer true: %s", file, line)
			delete(unlisted, line)
		}
	}
	t.Logf("in no golden file:\n%s", strings.Join(slices.Sorted(maps.Keys(unlisted)), "\n"))
}

type facts map[string]bool

func (f facts) add(format string, args ...any) { f[fmt.Sprintf(format, args...)] = true }

func (f facts) attributes(subject string, attrs []attribute.KeyValue) {
	for _, a := range attrs {
		if a.Value.Type() == attribute.INT64 { // Tokens and numbers of attempts may vary.
			f.add("%s attribute %s INT64", subject, a.Key)
		} else {
			f.add("%s attribute %s %s %v", subject, a.Key, a.Value.Type(), a.Value.AsInterface())
		}
	}
}

func (f facts) span(s trace.ReadOnlySpan) {
	subject := fmt.Sprintf("span %q", s.Name())
	f.add("%s kind %s, scope %s", subject, s.SpanKind(), s.InstrumentationScope().Name)
	f.attributes(subject, s.Attributes())
	for _, link := range s.Links() {
		f.attributes(subject+" link", link.Attributes)
	}
}

func (f facts) metric(scope string, m metricdata.Metrics) {
	subject, kind := "metric "+m.Name, fmt.Sprintf("%T", m.Data)
	switch data := m.Data.(type) {
	case metricdata.Histogram[float64]:
		kind = "histogram"
		for _, p := range data.DataPoints {
			f.attributes(subject, p.Attributes.ToSlice())
		}
	case metricdata.Gauge[float64]:
		kind = "gauge"
		for _, p := range data.DataPoints {
			f.attributes(subject, p.Attributes.ToSlice())
		}
	case metricdata.Sum[int64]:
		kind = "up-down counter"
		if data.IsMonotonic {
			kind = "counter"
		}
		for _, p := range data.DataPoints {
			f.attributes(subject, p.Attributes.ToSlice())
		}
	}
	f.add("%s kind %s, unit %s, scope %s", subject, kind, m.Unit, scope)
}
