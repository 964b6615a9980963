package otelx_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func succeedingJob(context.Context, time.Time) error { return nil }

func TestAForgottenJobIsNotOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tel := newTelemetry()
		locks, err := guard.New(memstore.New(), guard.Observe(tel.Observer))
		require.NoError(t, err)
		_, err = job.RunDue(t.Context(), locks.Name("report"), job.Every(time.Hour), succeedingJob)
		require.NoError(t, err)
		require.Contains(t, tel.values(t), reportNext)
		require.NoError(t, job.Forget(t.Context(), locks.Name("report")))
		require.NotContains(t, tel.values(t), reportNext)
	})
}

func TestAManualRunLeavesNoDueTimeThatGoesStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, admin := memstore.New(), newTelemetry()
		hourlyReplica(t, store, nothing)
		locks, err := guard.New(store, guard.Observe(admin.Observer))
		require.NoError(t, err)
		require.NoError(t, job.RunNow(t.Context(), locks.Name("report"), succeedingJob))
		require.EqualValues(t, 1, admin.values(t)[reportRuns+"succeeded"])
		require.NotContains(t, admin.values(t), reportNext)
	})
}

func TestAPausedJobIsNeitherOverdueNorMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		tel, _ := hourlyReplica(t, store, nothing)
		locks, err := guard.New(store)
		require.NoError(t, err)
		require.NoError(t, job.Pause(t.Context(), locks.Name("report")))
		time.Sleep(3*time.Hour + time.Minute)
		require.NotContains(t, tel.values(t), reportNext)

		require.NoError(t, job.Resume(t.Context(), locks.Name("report")))
		time.Sleep(6 * time.Minute)
		require.Greater(t, tel.values(t)[reportNext], time.Now().Unix())
		require.Zero(t, tel.values(t)[reportRuns+"missed"])
	})
}
