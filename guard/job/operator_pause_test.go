package job_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

func TestPauseWaitsForTheRunAndStopsAllReplicas(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for range 3 {
			f.run(hourly, takes(10*time.Minute))
		}
		f.at("1h1m")
		ann := f.member(guard.Label("ann")).name
		require.NoError(t, job.Pause(t.Context(), ann))
		f.at("47h30m")
		require.NoError(t, job.Pause(t.Context(), f.member(guard.Label("bob")).name))
		assert.False(t, f.call("48h", hourly, job.RequireSuccess()))

		info := f.status()
		assert.Equal(t, job.Paused, info.State)
		assert.True(t, info.State.Healthy())
		assert.Equal(t, "ann", info.PausedBy)
		assert.Equal(t, 70*time.Minute, info.PausedAt.Sub(f.start))
		assert.Zero(t, info.Next)

		f.at("48h59m")
		require.NoError(t, job.Resume(t.Context(), ann))
		assert.Equal(t, job.Succeeded, f.status().State)
		f.at("49h")
		assert.Equal(t, []string{"01:00 succeeded 1", "00:00 paused 47", "01:00 running 1"}, f.history())
		assert.Empty(t, append(f.reported(guard.JobMissed), f.reported(guard.JobBlocked)...))
	})
}

func TestDueTimesOfAPauseAreNotMadeUpIfNoReplicaWasThere(t *testing.T) {
	for name, s := range map[string]job.Schedule{"cron": hourly, "custom": struct{ job.Schedule }{hourly}} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.run(s, succeed).stop()
				n := f.member().name
				require.NoError(t, job.Pause(t.Context(), n))
				f.at("3h30m")
				assert.Equal(t, job.Paused, f.status().State)
				require.NoError(t, job.Resume(t.Context(), n))
				f.run(s, succeed, job.CatchUp(time.Minute))
				assert.Equal(t, job.Scheduled, f.status().State)
				f.at("4h")
				assert.Equal(t, []string{"04:00"}, f.called())
				assert.Len(t, f.history(), 2)
			})
		})
	}
}

func TestUnfinishedWorkWaitsForResume(t *testing.T) {
	again := job.Retry(retry.Constant(10 * time.Minute))
	for name, tc := range map[string]struct {
		first  work
		resume string
		want   []string
	}{
		"an interrupted run":           {takes(time.Hour), "2h30m", []string{"01:00 dead 1", "02:00 paused 1", "01:00 succeeded 2"}},
		"a retry":                      {fail, "1h30m", []string{"01:00 failed 1", "01:00 succeeded 2"}},
		"a retry ends at the next due": {fail, "2h30m", []string{"01:00 failed 1", "02:00 paused 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				m := f.run(hourly, tc.first, again)
				f.at("1h1m")
				m.stop()
				require.NoError(t, job.Pause(t.Context(), m.name))
				f.run(hourly, succeed, again)
				f.at(tc.resume)
				assert.Len(t, f.called(), 1)
				assert.Zero(t, f.status().RetryAt)
				require.NoError(t, job.Resume(t.Context(), m.name))
				time.Sleep(5*time.Minute + time.Second)
				assert.Equal(t, tc.want, f.history())
			})
		})
	}
}

func TestAPauseWithoutReplicasEndsARetryAndLetsItsDueTimesBeRepeated(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, fail, job.Retry(retry.Constant(10*time.Minute)))
		f.at("1h1m")
		m.stop()
		require.NoError(t, job.Pause(t.Context(), m.name))
		_, err := job.RunDue(t.Context(), m.name, hourly, succeed, job.RequireSuccess())
		require.ErrorIs(t, err, job.ErrNotSucceeded, "the pause came after the failure")
		assert.Equal(t, 61*time.Minute, time.Since(f.start), "a paused retry is not waited for")

		f.at("2h30m")
		assert.Equal(t, "2000-01-01T02:00:00Z", f.repeat(f.start.Add(2*time.Hour), nil))
		require.NoError(t, job.Resume(t.Context(), m.name))
		assert.False(t, f.call("2h40m", hourly))
	})
}

func TestAPauseOutlastsADeployAndAManualRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed).stop()
		n := f.member().name
		require.NoError(t, job.Pause(t.Context(), n))
		f.at("2h10m")
		f.run(cronIn(t, "30 * * * *", "UTC"), succeed)
		require.NoError(t, job.RunNow(t.Context(), n, succeed))
		f.at("5h")
		assert.Empty(t, f.called())
		assert.Equal(t, job.Paused, f.status().State)
	})
}

func TestPauseAndResumeRefuseANameWithoutAJob(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.member().name
		for _, verb := range []func(context.Context, guard.Name) error{job.Pause, job.Resume} {
			require.ErrorIs(t, verb(t.Context(), n), guard.ErrInvalid)
			require.ErrorIs(t, verb(t.Context(), guard.Name{}), guard.ErrInvalid)
		}
		assert.Empty(t, f.status().State)
	})
}

// These calls used to wait for the rest of the cool-down, only to be refused then.
func TestOperatorsAreRefusedAtOnceUntilAScheduleHasTakenOverFromOncePer(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.member().name
		f.at("2h30m")
		_, err := guard.OncePer(t.Context(), n, 24*time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		f.run(cronIn(t, "30 2 * * *", "UTC"), succeed)
		f.at("10h")
		asked := time.Now()
		for _, err := range []error{job.Pause(t.Context(), n), job.Resume(t.Context(), n), job.Repeat(t.Context(), n, time.Time{}, succeed)} {
			require.ErrorIs(t, err, guard.ErrInvalid)
			require.ErrorContains(t, err, "only the record of OncePer")
		}
		assert.Less(t, time.Since(asked), time.Second)
		f.at("27h")
		assert.NoError(t, job.Pause(t.Context(), n))
	})
}

func TestOperatorsWaitForAnUnreachableStoreAsDoWould(t *testing.T) {
	for name, call := range map[string]func(context.Context, guard.Name) error{
		"Pause":  job.Pause,
		"Resume": job.Resume,
		"Repeat": func(ctx context.Context, n guard.Name) error { return job.Repeat(ctx, n, time.Time{}, succeed) },
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				m := f.member()
				m.cut.Store(true)
				require.ErrorIs(t, call(t.Context(), m.name.Wait(3*time.Second)), guard.ErrUnavailable)
				assert.LessOrEqual(t, time.Since(f.start), 3*time.Second)

				ended := make(chan error)
				go func() { ended <- call(t.Context(), m.name) }()
				f.at("5s")
				m.cut.Store(false)
				require.NoError(t, m.locks.Shutdown(t.Context()))
				assert.ErrorIs(t, <-ended, guard.ErrClosed)
			})
		})
	}
}
