package job_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/retry"
)

// withoutSince makes the record one that release 721cc7e has started.
func withoutSince(r *runs.Record) { r.Job.Since = time.Time{} }

// eachOrigin runs a test on an hourly job at midnight, whose record this release or 721cc7e has started.
func eachOrigin(t *testing.T, test func(t *testing.T, f *fleet, restart func())) {
	t.Helper()
	for name, change := range map[string]func(*runs.Record){"with Since": func(*runs.Record) {}, "without Since": withoutSince} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				f.run(hourly, succeed).stop()
				f.rewrite(change)
				f.run(hourly, succeed, job.AtMostOnce())
				test(t, f, restart)
			})
		})
	}
}

// The job stayed paused for ever, which counts as healthy.
func TestAFailoverDoesNotUndoAResumeThatAReplicaHasRead(t *testing.T) {
	eachOrigin(t, func(t *testing.T, f *fleet, restart func()) {
		f.pauseAt("1h1m")
		failover := backUp(f, restart)
		f.resumeAt("1h10m")
		f.at("1h59m59s")
		failover()
		f.at("3h10m")
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 succeeded 1", "03:00 succeeded 1"}, f.history())
	})
}

func TestAFailoverDoesNotUndoAPauseThatAReplicaHasRead(t *testing.T) {
	eachOrigin(t, func(t *testing.T, f *fleet, restart func()) {
		f.at("1h1m")
		failover := backUp(f, restart)
		f.pauseAt("1h2m")
		f.at("1h20m")
		failover()
		f.at("2h10m")
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 missed 1"}, f.history())
		assert.Equal(t, job.Unknown, f.status().State)
	})
}

func TestALostManualRunComesBackAndCostsNoDueTime(t *testing.T) {
	eachOrigin(t, func(t *testing.T, f *fleet, restart func()) {
		failover := backUp(f, restart)
		f.at("10m")
		require.NoError(t, job.RunNow(t.Context(), f.member().name, succeed))
		f.at("59m59s")
		failover()
		f.at("1h10m")
		assert.Equal(t, []string{"00:10 succeeded 1", "01:00 succeeded 1"}, f.history())
	})
}

func TestAPauseOfAnOutdatedRecordOutranksTheResumeThatItHasLost(t *testing.T) {
	eachOrigin(t, func(t *testing.T, f *fleet, restart func()) {
		f.pauseAt("1m")
		failover := backUp(f, restart)
		f.resumeAt("10m")
		f.at("21m")
		failover()
		f.pauseAt("22m")
		f.at("1h10m")
		assert.Equal(t, job.Paused, f.status().State)
		assert.Empty(t, f.called())
	})
}

func TestADueTimeThatWasExcusedAfterALostResumeIsMissed(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		witness := f.run(hourly, succeed)
		f.pauseAt("1m")
		f.at("1h1m")
		failover := backUp(f, restart)
		f.resumeAt("1h10m")
		f.at("1h20m")
		witness.cut.Store(true)
		failover()
		f.run(hourly, succeed)
		f.at("2h10m")
		witness.cut.Store(false)
		f.at("3h10m")
		assert.Equal(t, []string{"01:00 paused 1", "02:00 missed 1", "03:00 succeeded 1"}, f.history())
	})
}

func TestADueTimeThatHasRunIsNotMissedAfterALostResume(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		witness := f.run(hourly, succeed)
		f.pauseAt("1m")
		failover := backUp(f, restart)
		f.resumeAt("10m")
		f.at("2h10m")
		witness.cut.Store(true)
		failover()
		f.run(hourly, succeed)
		witness.cut.Store(false)
		f.at("2h30m")
		assert.Equal(t, []string{"02:00 succeeded 1"}, f.history())
		assert.Zero(t, f.reportedMissed())
	})
}

// The runner used to return, replace the record of its death, and report a second outcome.
func TestAnOutcomeThatWasNeverSavedDoesNotReopenAnAbandonedRun(t *testing.T) {
	for name, result := range map[string]error{"success": nil, "failure": assert.AnError} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				opts := []job.Option{job.MaxInterruptions(1), job.Retry(retry.Constant(time.Minute))}
				runner := f.run(hourly, func(context.Context, time.Time) error {
					time.Sleep(5 * time.Second)
					return result
				}, opts...)
				f.at("1h1s")
				runner.cut.Store(true)
				f.run(hourly, succeed, opts...)
				f.at("1h5m")
				runner.cut.Store(false)
				f.at("1h30m")
				assert.Equal(t, []string{"01:00 dead 1"}, f.history())
				assert.Empty(t, append(f.reported(guard.JobSucceeded), f.reported(guard.JobFailed)...))
			})
		})
	}
}

func TestABackupOfAJobThatWasOnceForgottenIsNoNewForget(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		earlier := f.run(hourly, succeed)
		require.NoError(t, job.Forget(t.Context(), earlier.name))
		f.at("10m")
		earlier.stop()
		restore := backUp(f, restart)
		f.at("11m")
		restart()
		f.run(hourly, succeed)
		f.pauseAt("12m")
		f.at("20m")
		restore()
		f.at("1h10m")
		assert.Empty(t, f.called())
	})
}

// etcd has no clock, so each caller stamps the record with its own.
func TestTheLastOfPauseAndResumeStandsWhateverTheClocksSay(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, succeed)
		for i, skew := range []time.Duration{14 * time.Minute, 0, 0, 14 * time.Minute, 0} {
			operator, failover := f.member(), backUp(f, restart)
			operator.skew.Store(int64(skew))
			call, paused := job.Resume, i%2 == 0
			if paused {
				call = job.Pause
			}
			require.NoError(t, call(t.Context(), operator.name))
			time.Sleep(nextRead)
			assert.Equal(t, paused, !f.status().PausedAt.IsZero(), "call %d", i)
			failover()
			time.Sleep(nextRead)
			assert.Equal(t, paused, !f.status().PausedAt.IsZero(), "call %d, after a failover", i)
		}
	})
}

func TestAResumeStandsThoughItsClockIsBehind(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed)
		f.pauseAt("10m")
		f.at("16m")
		f.rewrite(func(r *runs.Record) { r.Job.Pause, r.Job.Resumed = runs.Pause{}, f.start.Add(9*time.Minute) })
		f.at("1h10m")
		assert.Equal(t, []string{"01:00"}, f.called())
	})
}

func TestASuccessByAWrongClockIsNotRestoredOverALaterOne(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed)
		wrong := f.member()
		wrong.skew.Store(int64(24 * time.Hour))
		require.NoError(t, job.RunNow(t.Context(), wrong.name, succeed))
		f.at("10m")
		require.NoError(t, job.RunNow(t.Context(), f.member().name, succeed))
		f.at("20m")
		assert.WithinDuration(t, f.start.Add(10*time.Minute), f.status().LastSuccess, 0)
	})
}

func TestAManualRunThatHasLeftTheHistoryCausesNoWrite(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.run(hourly, succeed).name
		f.at("1h1m")
		require.NoError(t, job.RunNow(t.Context(), n, succeed))
		f.at("1h11m")
		for range 20 {
			time.Sleep(time.Second)
			require.NoError(t, job.RunNow(t.Context(), n, succeed))
		}
		before, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)
		f.at("1h30m")
		after, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)
		assert.Equal(t, before.Version, after.Version)
	})
}

func TestARunThatAnOlderRecordShowsInProgressIsNeitherRepeatedNorReportedAgain(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, takes(time.Minute))
		f.at("1h30s")
		failover := backUp(f, restart)
		f.at("2h10m")
		failover()
		f.at("2h30m")
		assert.Equal(t, []string{"01:00 unknown 1", "02:00 succeeded 1"}, f.history())
		assert.Empty(t, append(f.reported(guard.JobDied), f.reported(guard.JobAbandoned)...))
	})
}

// An interrupted run comes before everything else in a decision, and the replica then forgot its position.
func TestAPositionComesBackAlsoWhileARunIsToBeRepeated(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		stopped := f.run(hourly, takes(time.Hour))
		f.at("1h1m")
		stopped.stop()
		failover := backUp(f, restart)
		f.pauseAt("1h2m")
		witness := f.run(hourly, succeed)
		f.at("2h1m")
		witness.cut.Store(true)
		failover()
		f.resumeAt("2h2m")
		witness.cut.Store(false)
		f.at("2h30m")
		assert.Equal(t, []string{"01:00", "01:00"}, f.called())
	})
}

func TestARunInProgressDoesNotHideTheSuccessBeforeIt(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		stopped := f.run(hourly, takes(time.Hour))
		f.at("1h1m")
		stopped.stop()
		failover := backUp(f, restart)
		f.run(hourly, succeed)
		other := f.run(cronIn(t, "30 1 * * *", "UTC"), takes(time.Hour))
		f.at("1h40m")
		other.cut.Store(true)
		failover()
		f.at("1h50m")
		assert.Equal(t, []string{"01:00", "01:00", "01:30", "01:30"}, f.called())
	})
}
