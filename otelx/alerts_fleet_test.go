package otelx_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// scrapedFleet is a service whose processes run in virtual time, and whose metrics are scraped once a minute.
type scrapedFleet struct {
	t       *testing.T
	store   *memstore.Store
	targets map[string]*telemetry // by the label instance
	series  map[string][]string   // the samples of each, in promtool's notation
	minutes int
}

// start returns the Guard of a new process, which replaces an earlier one of that instance.
func (f *scrapedFleet) start(instance string) *guard.Guard {
	f.targets[instance] = newTelemetry()
	return newGuard(f.t, f.store, guard.Observe(f.targets[instance]))
}

// pass lets minutes go by. It calls each, if that is not nil, after every scrape.
func (f *scrapedFleet) pass(minutes int, each func()) {
	for range minutes {
		next := time.After(time.Minute)
		f.scrape()
		if each != nil {
			each()
		}
		<-next
	}
}

func (f *scrapedFleet) scrape() {
	synctest.Wait()
	values := map[string]string{}
	for instance, tel := range f.targets {
		for _, m := range tel.collect(f.t) {
			switch data := m.Data.(type) {
			case metricdata.Histogram[float64]:
				for _, p := range data.DataPoints {
					values[selector(prometheusName(m)+"_count", instance, p.Attributes)] = strconv.FormatUint(p.Count, 10)
				}
			case metricdata.Sum[int64]:
				for _, p := range data.DataPoints {
					values[selector(prometheusName(m), instance, p.Attributes)] = strconv.FormatInt(p.Value, 10)
				}
			}
		}
	}
	for name := range values {
		if f.series[name] == nil {
			f.series[name] = slices.Repeat([]string{"_"}, f.minutes)
		}
	}
	for name, samples := range f.series {
		value, exported := values[name]
		if !exported { // Prometheus marks a series that has left its target.
			value = "stale"
		}
		f.series[name] = append(samples, value)
	}
	f.minutes++
}

func selector(metric, instance string, attributes attribute.Set) string {
	labels := []string{`job="shop"`, fmt.Sprintf("instance=%q", instance)}
	for _, kv := range attributes.ToSlice() {
		labels = append(labels, fmt.Sprintf("%s=%q", underscores(string(kv.Key)), kv.Value.AsString()))
	}
	return metric + "{" + strings.Join(labels, ",") + "}"
}

// shutDown ends a process after a last scrape.
func (f *scrapedFleet) shutDown(instance string, g *guard.Guard, drain time.Duration) {
	ctx, cancel := context.WithTimeout(f.t.Context(), drain)
	defer cancel()
	_ = g.Shutdown(ctx) // Some scenes cancel work on purpose.
	f.pass(1, nil)
	delete(f.targets, instance)
}

// firing is an alert, and the first and last minute in which it fires.
type firing struct {
	name, class, summary string
	from, to             int
}

// expectAlerts plays a scene, and has promtool evaluate alerts.yml on what was scraped. In each minute exactly the given
// alerts must fire.
func expectAlerts(t *testing.T, scene func(*scrapedFleet), want ...firing) {
	t.Helper()
	f := &scrapedFleet{targets: map[string]*telemetry{}, series: map[string][]string{}}
	synctest.Test(t, func(t *testing.T) {
		f.t, f.store = t, memstore.New()
		scene(f)
	})
	require.NotEmpty(t, f.series)

	type object = map[string]any
	var input, checks []object
	for name, samples := range f.series {
		input = append(input, object{"series": name, "values": strings.Join(samples, " ")})
	}
	for _, name := range []string{lockLost, tokenRefused, storeUnavailable} {
		for minute := range f.minutes {
			var alerts []object
			for _, alert := range want {
				if alert.name == name && alert.from <= minute && minute <= alert.to {
					alerts = append(alerts, object{"exp_labels": alert.labels(), "exp_annotations": object{"summary": alert.summary}})
				}
			}
			checks = append(checks, object{"alertname": name, "eval_time": fmt.Sprint(minute, "m"), "exp_alerts": alerts})
		}
	}
	rules, err := filepath.Abs("alerts.yml")
	require.NoError(t, err)
	text, err := json.Marshal(object{ // JSON is YAML too.
		"rule_files": []string{rules}, "evaluation_interval": "1m",
		"tests": []object{{"interval": "1m", "input_series": input, "alert_rule_test": checks}},
	})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "scene.yml")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	promtool(t, "test", "rules", file)
}

func (a firing) labels() map[string]string {
	labels := map[string]string{"job": "shop", "severity": "warning"}
	if a.class != "" {
		labels["distributed_lock_class"] = a.class
	}
	return labels
}
