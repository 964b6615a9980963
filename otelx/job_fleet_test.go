package otelx_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/otelx"
)

// distant lets all replicas read that a run is due before the first one has the lock.
type distant struct{ *memstore.Store }

func (s distant) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	time.Sleep(time.Millisecond)
	return s.Store.Acquire(ctx, r)
}

func (s distant) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(time.Millisecond)
	return s.Store.Release(ctx, l)
}

func TestStandbysAreNoTracesAndNoContention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := distant{memstore.New()}
		var replicas []*telemetry
		for range 3 {
			tel, stop := hourlyReplica(t, store, func(context.Context) error { time.Sleep(50 * time.Minute); return nil })
			defer stop()
			replicas = append(replicas, tel)
			time.Sleep(time.Second)
		}
		time.Sleep(115 * time.Minute)
		outcomes := map[string]int{}
		for _, tel := range replicas {
			for _, line := range tel.traces() {
				outcomes[strings.Fields(line)[2]]++
			}
		}
		// One replica creates the record and one runs. Two lose the race at the due time.
		assert.Equal(t, map[string]int{"outcome=acquired": 2, "outcome=not_needed": 2}, outcomes)
	})
}

func TestASecondObserverHidesNoOverdueJob(t *testing.T) {
	for label, names := range map[string][2]string{"_OTHER": {"hangs", "works"}, "report": {"report", "report"}} {
		synctest.Test(t, func(t *testing.T) {
			tel, start := newTelemetry(), time.Now()
			opts := []otelx.Option{otelx.MeterProvider(tel.meters)}
			if label == "_OTHER" {
				opts = append(opts, otelx.HideNames())
			}
			for i, work := range []func(context.Context) error{untilDone, nothing} {
				locks, err := guard.New(memstore.New(), guard.Observe(otelx.New(opts...)))
				require.NoError(t, err)
				go job.Run(t.Context(), locks.Name(names[i]), job.Every(time.Minute), func(ctx context.Context, _ time.Time) error { return work(ctx) })
				synctest.Wait()
			}
			time.Sleep(time.Hour + time.Second)
			values := tel.values(t)
			assert.Equal(t, start.Add(2*time.Minute).Unix(), values["job.next_due.timestamp job.name="+label])
			assert.EqualValues(t, 60, values["job.runs job.name="+label+" job.outcome=succeeded"])
		})
	}
}

func TestObserversFromBeforeAndAfterTheGlobalProviderShareTheirSeries(t *testing.T) {
	out, err := part("early and late").CombinedOutput()
	require.NoError(t, err)
	assert.Equal(t, "1000\n", string(out))
}

// earlyAndLate prints the gauge of two hidden jobs, of which the first is due earlier.
func earlyAndLate() {
	early, tel := otelx.New(otelx.HideNames()), newTelemetry()
	otel.SetMeterProvider(tel.meters)
	for i, observer := range []guard.Observer{early, otelx.New(otelx.HideNames())} {
		observer.(guard.JobObserver).Job(context.Background(), guard.JobEvent{Kind: guard.JobChecked, Next: time.Unix(1000+int64(i), 0)})
	}
	metrics, err := tel.read()
	check(err)
	for _, m := range metrics {
		if gauge, ok := m.Data.(metricdata.Gauge[float64]); ok {
			fmt.Println(gauge.DataPoints[0].Value)
		}
	}
}
