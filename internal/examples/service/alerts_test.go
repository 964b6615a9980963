package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"testing"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/otelx"
)

// A series of errors exists only after its first event, so this test causes one of each kind.
func TestTheExporterHasEverySeriesOfTheAlertRulesForLocks(t *testing.T) {
	registry, store := client.NewRegistry(), memstore.New()
	exporter, err := prometheus.New(prometheus.WithRegisterer(registry))
	require.NoError(t, err)
	observer := otelx.New(otelx.MeterProvider(metric.NewMeterProvider(metric.WithReader(exporter))))
	locks, err := guard.New(store, guard.Observe(observer))
	require.NoError(t, err)
	n := locks.Class("order").Name("42")

	require.ErrorIs(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
		var gate fence.Gate
		newer := fence.Grant{Name: n.String(), Token: fence.From(ctx) + 1, Owner: "another"}
		require.NoError(t, gate.Raise(fence.NewContext(ctx, newer, nil)))
		return gate.Raise(ctx)
	}), fence.ErrStale)
	require.ErrorIs(t, guard.Do(t.Context(), n, func(context.Context) error { return store.Lose(n) }), guard.ErrLost)
	store.SetOutage(true)
	_, err = guard.Try(t.Context(), n, func(context.Context) error { return nil })
	require.ErrorIs(t, err, guard.ErrUnavailable)

	page := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	rules, err := os.ReadFile("../../../otelx/alerts.yml")
	require.NoError(t, err)
	group := regexp.MustCompile(`(?s)name: holdfast-locks.*name: holdfast-jobs`).Find(rules)
	selectors := regexp.MustCompile(`(distributed_lock_\w*(?:total|count|leases))(?:\{(.*?)\})?`).FindAllSubmatch(group, -1)
	require.NotEmpty(t, selectors)
	for _, selector := range selectors {
		name, label := selector[1], selector[2]
		assert.Regexp(t, "\n"+string(name)+`\{distributed_lock_class="order".*`+string(label), page.Body.String())
	}
}
