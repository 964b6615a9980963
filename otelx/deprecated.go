package otelx

import (
	"context"

	"go.opentelemetry.io/otel/metric"
)

// OldMetricNames also reports distributed_lock.waiters as distributed_lock.waiter.count, and
// distributed_lock.leases as distributed_lock.lease.count, their names in the first release. It is
// off by default, because Prometheus uses the suffix _count for histograms and summaries.
//
// Deprecated: Change dashboards and alerts to the current names.
func OldMetricNames() Option { return option(func(c *config) { c.oldNames = true }) }

func (c *config) makeInstruments(m metric.Meter) instruments {
	i := newInstruments(m)
	if c.oldNames {
		i.waiters = renamed{i.waiters, gauge(m, "distributed_lock.waiter.count", "{waiter}", "Calls of this process that wait for a lock now.")}
		i.leases = renamed{i.leases, gauge(m, "distributed_lock.lease.count", "{lease}", "Leases that this process holds now.")}
	}
	return i
}

// renamed is a counter that is reported under its current and its former name.
type renamed struct {
	metric.Int64UpDownCounter
	old metric.Int64UpDownCounter
}

func (r renamed) Add(ctx context.Context, n int64, opts ...metric.AddOption) {
	r.Int64UpDownCounter.Add(ctx, n, opts...)
	r.old.Add(ctx, n, opts...)
}

func (r renamed) Enabled(ctx context.Context) bool {
	return r.Int64UpDownCounter.Enabled(ctx) || r.old.Enabled(ctx)
}
