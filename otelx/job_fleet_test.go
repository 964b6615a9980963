package otelx_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
