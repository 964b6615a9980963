package job_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

// The tests of this file play a CronJob, whose pod is started again until it exits with 0.

func TestRunDueDoesNotTakeARecentStartForASignOfLife(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		killed := f.run(hourly, takes(time.Minute))
		f.at("1h")
		killed.cut.Store(true)
		assert.True(t, f.call("1h1s", hourly))
	})
}

func TestRunDueDoesNotTakeTheNextDeadRunnerForARenewal(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.run(hourly, takes(time.Minute))
		f.at("1h")
		first.cut.Store(true)
		second := f.member()
		time.AfterFunc(30*time.Second, func() { _, _ = job.RunDue(t.Context(), second.name, hourly, takes(time.Minute)) })
		time.AfterFunc(30*time.Second+time.Microsecond, func() { second.cut.Store(true) })
		assert.True(t, f.call("1h1s", hourly))
		assert.Equal(t, []string{"01:00 dead 1", "01:00 dead 2", "01:00 succeeded 3"}, f.history())
		f.at("1h10m")
	})
}

func TestRunDueWaitsForTheRetryOfAnotherProcess(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, fail, job.Retry(retry.Constant(20*time.Minute)))
		f.at("1h")
		m.stop()
		assert.True(t, f.call("1h1m", hourly))
		assert.Equal(t, 80*time.Minute, time.Since(f.start))
	})
}

func TestRequireSuccess(t *testing.T) {
	for name, tc := range map[string]struct {
		other work // of the replica that takes the due time; nil if there is none
		opts  []job.Option
		says  string
	}{
		"it has succeeded":         {other: succeed},
		"it succeeds meanwhile":    {other: takes(20 * time.Minute)},
		"it has failed":            {other: fail, says: "due at 2000-01-01T01:00:00Z is failed: EOF"},
		"it fails meanwhile":       {other: takes(40 * time.Minute), says: "is failed"},
		"the job is new, and late": {says: "has no run for 2000-01-01T01:00:00Z"},
		"the job is new":           {opts: []job.Option{job.CatchUp(time.Hour)}},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				if tc.other != nil {
					f.runOn(f.member(guard.MaxHold(30*time.Minute)), hourly, tc.other)
				}
				f.at("1h5m")
				_, err := job.RunDue(t.Context(), f.member().name, hourly, succeed, append(tc.opts, job.RequireSuccess())...)
				if tc.says == "" {
					require.NoError(t, err)
					assert.Equal(t, job.Succeeded, f.status().State)
					return
				}
				require.ErrorIs(t, err, job.ErrNotSucceeded)
				require.ErrorContains(t, err, tc.says)
			})
		})
	}
}

func TestRequireSuccessDoesNotWaitForTheRunsOfLaterDueTimes(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, takes(90*time.Minute+7*time.Second))
		assert.False(t, f.call("1h10m", hourly, job.RequireSuccess()))
		assert.Less(t, time.Since(f.start), 151*time.Minute)
	})
}

func TestRequireSuccessAcceptsALaterSuccessAfterItsOwnFailure(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		operator := f.member().name
		time.AfterFunc(time.Minute, func() { assert.NoError(t, job.Repeat(t.Context(), operator, time.Time{}, succeed)) })
		_, err := job.RunDue(t.Context(), f.member().name, hourly, fail, job.Retry(retry.Constant(30*time.Minute)), job.RequireSuccess())
		require.NoError(t, err)
		assert.Less(t, time.Since(f.start), 2*time.Minute)
	})
}

func TestRequireSuccessNamesTheDueTimeThatFailedBeforeAChangeOfSchedule(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(cronIn(t, "30 2 * * *", "UTC"), fail)
		f.at("3h")
		_, err := job.RunDue(t.Context(), m.name, cronIn(t, "0 2 * * *", "UTC"), succeed, job.RequireSuccess())
		require.ErrorContains(t, err, "T02:30:00Z is failed")
	})
}

func TestOnlyARepeatOfTheDueTimeSatisfiesRequireSuccess(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, succeed)
		m.stop()
		f.at("1h10m")
		require.NoError(t, job.RunNow(t.Context(), m.name, succeed))
		for range 2 {
			_, err := job.RunDue(t.Context(), m.name, hourly, succeed, job.CatchUp(time.Minute), job.RequireSuccess())
			require.ErrorContains(t, err, "is missed")
			require.NoError(t, job.RunNow(t.Context(), m.name, succeed))
		}
		f.repeat(time.Time{}, nil)
		assert.False(t, f.call("1h20m", hourly, job.RequireSuccess()))
		require.ErrorIs(t, job.Run(t.Context(), m.name, hourly, succeed, job.RequireSuccess()), guard.ErrInvalid)
	})
}
