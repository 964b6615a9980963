package otelx_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/otelx"
)

const (
	reportRuns    = "job.runs job.name=report job.outcome="
	reportSuccess = "job.last_success.timestamp job.name=report"
	reportNext    = "job.next_due.timestamp job.name=report"
)

// hourlyReplica runs the job "report" until stop is called or the test ends.
func hourlyReplica(t *testing.T, store guard.Store, work func(context.Context) error) (tel *telemetry, stop func()) {
	t.Helper()
	tel = newTelemetry()
	locks, err := guard.New(store, guard.Observe(tel.Observer))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		err := job.Run(ctx, locks.Name("report"), job.Every(time.Hour), func(ctx context.Context, _ time.Time) error { return work(ctx) })
		assert.ErrorIs(t, err, context.Canceled)
	}()
	synctest.Wait()
	return tel, func() { cancel(); synctest.Wait() }
}

// values returns each series of the counters and gauges.
func (tel *telemetry) values(t *testing.T) map[string]int64 {
	t.Helper()
	values := map[string]int64{}
	for _, m := range tel.collect(t) {
		switch data := m.Data.(type) {
		case metricdata.Sum[int64]:
			for _, p := range data.DataPoints {
				values[series(m.Name, p.Attributes)] = p.Value
			}
		case metricdata.Gauge[float64]:
			for _, p := range data.DataPoints {
				values[series(m.Name, p.Attributes)] = int64(p.Value)
			}
		}
	}
	return values
}

func (tel *telemetry) runSpans() (lines []string) {
	for _, s := range tel.all() {
		if outcome, ok := attr(s.Attributes(), "distributed_lock.job.outcome"); ok {
			due, _ := attr(s.Attributes(), "distributed_lock.job.due")
			attempt, _ := attr(s.Attributes(), "distributed_lock.job.attempt")
			lines = append(lines, fmt.Sprintf("%s #%d %s", due.AsString(), attempt.AsInt64(), outcome.AsString()))
		}
	}
	return lines
}

func TestRunsAreTracedAndCountedFromZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counts := func(failed, dead, missed int64) map[string]int64 {
			return map[string]int64{reportRuns + "succeeded": 0, reportRuns + "failed": failed, reportRuns + "dead": dead, reportRuns + "missed": missed}
		}
		store := memstore.New()
		first, stop := hourlyReplica(t, store, untilDone)
		assert.Subset(t, first.values(t), counts(0, 0, 0))
		time.Sleep(61 * time.Minute)
		stop()
		assert.Subset(t, first.values(t), counts(0, 1, 0))
		assert.Equal(t, []string{"2000-01-01T01:00:00Z #1 dead"}, first.runSpans())

		time.Sleep(4 * time.Hour)
		second, _ := hourlyReplica(t, store, func(context.Context) error { return errWork })
		time.Sleep(time.Minute)
		assert.Subset(t, second.values(t), counts(2, 0, 3))
		assert.NotContains(t, second.values(t), reportSuccess)
		assert.Equal(t, []string{"2000-01-01T01:00:00Z #2 failed", "2000-01-01T05:00:00Z #1 failed"}, second.runSpans())
	})
}

func TestOnlyTheLastInterruptionOfADueTimeCountsAsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tel, stop := hourlyReplica(t, memstore.New(), func(context.Context) error { return guard.ErrUnavailable })
		defer stop()
		time.Sleep(time.Hour + 45*time.Second)
		assert.Subset(t, tel.values(t), map[string]int64{reportRuns + "dead": 2, "job.abandoned job.name=report": 0})
		time.Sleep(time.Minute)
		assert.Subset(t, tel.values(t), map[string]int64{reportRuns + "dead": 3, "job.abandoned job.name=report": 1})
	})
}

func TestEachReplicaReportsTheTimesOfAJobUntilItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, start := memstore.New(), time.Now().Unix()
		a, stop := hourlyReplica(t, store, nothing)
		b, _ := hourlyReplica(t, store, nothing)
		time.Sleep(61 * time.Minute)
		deployed, _ := hourlyReplica(t, store, nothing)
		var runs int64
		for _, tel := range []*telemetry{a, b, deployed} {
			assert.Subset(t, tel.values(t), map[string]int64{reportSuccess: start + 3600, reportNext: start + 7200})
			runs += tel.values(t)[reportRuns+"succeeded"]
		}
		assert.EqualValues(t, 1, runs)
		stop()
		assert.NotContains(t, a.values(t), reportSuccess)
		assert.NotContains(t, a.values(t), reportNext)
	})
}

func TestManyOrHiddenJobsShareASeries(t *testing.T) {
	for label, tc := range map[string]struct {
		tel   *telemetry
		named int64
	}{"_OTHER": {newTelemetry(), 400}, "tenant": {newTelemetry(otelx.HideNames()), 0}} {
		locks, err := guard.New(memstore.New(), guard.Observe(tc.tel.Observer))
		require.NoError(t, err)
		tenants := locks.Class("tenant")
		report := func(i int64, kind guard.JobKind) {
			guard.ReportJob(t.Context(), tenants.Name(fmt.Sprint(i)), guard.JobEvent{Kind: kind, Next: time.Unix(i, 0), LastSuccess: time.Unix(i, 0)})
		}
		for i := range int64(1000) {
			report(i, guard.JobChecked)
			report(i, guard.JobFailed)
		}
		report(tc.named, guard.JobStopped)
		got := tc.tel.values(t)
		assert.Len(t, got, 7*int(tc.named+1))
		assert.Equal(t, 1000-tc.named, got["job.runs job.name="+label+" job.outcome=failed"])
		assert.Equal(t, tc.named+1, got["job.next_due.timestamp job.name="+label], "the oldest of those that have not stopped")
	}
}

func TestOnlyAReplicaThatHasNeverReadItsRecordCountsAFailedReadAsACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		early, stopEarly := hourlyReplica(t, store, nothing)
		defer stopEarly()
		before := early.counts(t, "acquire.duration")
		store.SetOutage(true)
		late, stopLate := hourlyReplica(t, store, nothing)
		time.Sleep(45 * time.Second)
		stopLate() // The read that this cancels is no failure.
		failedOnce := []string{"acquire.duration outcome=failed error.type=unavailable n=1 sum=30s"}
		assert.Equal(t, failedOnce, late.counts(t, "acquire.duration"))

		scheduler := newTelemetry()
		n := newGuard(t, store, guard.Observe(scheduler)).Name("report")
		_, err := job.RunDue(t.Context(), n, job.Every(time.Hour), func(context.Context, time.Time) error { return nil })
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.Equal(t, failedOnce, scheduler.counts(t, "acquire.duration"))

		time.Sleep(20 * time.Minute)
		assert.Equal(t, before, early.counts(t, "acquire.duration"))
	})
}
