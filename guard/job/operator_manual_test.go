package job_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

// repeat calls Repeat on a new process, and returns the due time as the function saw it.
func (f *fleet) repeat(due time.Time, result error) (got string) {
	f.t.Helper()
	err := job.Repeat(f.t.Context(), f.member().name, due, func(_ context.Context, due time.Time) error {
		got = due.Format(time.RFC3339)
		return result
	})
	require.ErrorIs(f.t, err, result)
	return got
}

func TestRepeatKeepsTheDueTimeAndItsZone(t *testing.T) {
	tokyo := cronIn(t, "30 0 * * *", "Asia/Tokyo")
	for name, s := range map[string][2]job.Schedule{
		"cron":                 {tokyo, tokyo},
		"custom":               {struct{ job.Schedule }{tokyo}, struct{ job.Schedule }{tokyo}},
		"the zone has changed": {tokyo, cronIn(t, "30 15 * * *", "UTC")},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				m := f.run(s[0], fail)
				f.at("20h")
				m.stop()
				f.run(s[1], succeed)
				f.at("48h")
				assert.Equal(t, "2000-01-02T00:30:00+09:00", f.repeat(time.Time{}, nil))
				assert.Equal(t, []string{"15:30 failed 1", "15:30 succeeded 1", "15:30 succeeded 2"}, f.history())
			})
		})
	}
}

// The entry of the old schedule spans the due time, and has another zone.
func TestRepeatPrefersTheAttemptToAnEntryOfAnotherSchedule(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.call("1m", cronIn(t, "30 * * * *", "Asia/Tokyo"))
		m := f.run(hourly, fail)
		f.at("2h40m")
		m.stop()
		require.Contains(t, f.history(), "02:30 replaced 3")
		assert.Equal(t, "2000-01-01T02:00:00Z", f.repeat(time.Time{}, nil))
	})
}

func TestASuccessfulRepeatCancelsTheRetryAndAFailedOneUsesUpNone(t *testing.T) {
	for result, want := range map[error][]string{
		nil:    {"01:00 failed 1", "01:00 succeeded 2"},
		io.EOF: {"01:00 failed 1", "01:00 failed 2", "01:00 failed 3", "01:00 failed 4"},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.run(hourly, fail, job.Retry(retry.Constant(10*time.Minute).Attempts(3)))
			f.at("1h5m")
			f.repeat(time.Time{}, result)
			f.at("1h59m")
			assert.Equal(t, want, f.history())
			assert.Equal(t, result == nil, f.status().State.Healthy())
		})
	}
}

func TestRepeatWorksBackThroughFailedAndMissedDueTimes(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed).stop()
		f.at("4h30m")
		m := f.run(hourly, fail)
		for _, hour := range []string{"04", "03", "02", "01"} {
			assert.Equal(t, "2000-01-01T"+hour+":00:00Z", f.repeat(time.Time{}, nil))
		}
		require.ErrorIs(t, job.Repeat(t.Context(), m.name, time.Time{}, succeed), guard.ErrInvalid)
		assert.Equal(t, job.Succeeded, f.status().State)
	})
}

func TestRepeatStepsThroughMissedDueTimesByTheirOwnSchedule(t *testing.T) {
	for _, next := range []job.Schedule{job.Every(30 * time.Minute), cronIn(t, "30 * * * *", "UTC")} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.call("1h", hourly)
			f.call("5h", hourly)
			f.run(next, succeed)
			f.at("9h")
			for _, hour := range []string{"04", "03", "02"} {
				assert.Equal(t, "2000-01-01T"+hour+":00:00Z", f.repeat(time.Time{}, nil))
			}
		})
	}
}

func TestRepeatSaysThatItCannotListTheDueTimesOfACustomSchedule(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		custom, n := struct{ job.Schedule }{hourly}, f.member().name
		f.call("1h", custom)
		f.call("5h", custom)
		assert.Equal(t, "2000-01-01T04:00:00Z", f.repeat(time.Time{}, nil))
		for _, due := range []time.Duration{3 * time.Hour, 2 * time.Hour} {
			require.ErrorContains(t, job.Repeat(t.Context(), n, time.Time{}, succeed), "has left out 3 due times from")
			f.repeat(f.start.Add(due), nil)
		}
		require.ErrorContains(t, job.Repeat(t.Context(), n, time.Time{}, succeed), "no due time in the last 20")
	})
}

func TestManualRunsDoNotPushTheNewestDueTimeOutOfTheHistory(t *testing.T) {
	for _, result := range []error{io.EOF, nil} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.run(hourly, fail)
			f.at("30h30m")
			f.repeat(time.Time{}, result)
			for due := time.Hour; due <= 25*time.Hour; due += time.Hour {
				f.repeat(f.start.Add(due), nil)
			}
			info := f.status()
			assert.Len(t, info.Runs, 20)
			assert.Equal(t, 30*time.Hour, info.Last().Due.Sub(f.start))
			assert.Equal(t, result == nil, info.State.Healthy())
		})
	}
}

func TestFailedRepeatsDoNotCountAsInterruptions(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.run(hourly, takes(time.Hour))
		f.at("1h1m")
		first.stop()
		f.repeat(time.Time{}, io.EOF)
		f.repeat(time.Time{}, io.EOF)
		f.run(hourly, takes(time.Hour)).cut.Store(true)
		f.run(hourly, succeed)
		f.at("1h5m")
		assert.Contains(t, f.history(), "01:00 succeeded 5")
	})
}

func TestRepeatingAnOlderDueTimeDoesNotHideANewerFailure(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, fail)
		f.at("2h30m")
		f.repeat(f.start.Add(time.Hour), nil)
		info := f.status()
		assert.Equal(t, job.Failed, info.State)
		assert.Equal(t, 2*time.Hour, info.Last().Due.Sub(f.start))
		assert.True(t, info.Runs[0].Repeat)
	})
}

func TestRepeatRefusesATimeThatWasNoDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.member().name
		require.ErrorIs(t, job.Repeat(t.Context(), n, f.start, f.noting(succeed)), guard.ErrInvalid)
		f.run(hourly, succeed).stop()
		f.at("30h30m")
		f.run(hourly, succeed).stop()
		f.at("31h30m")
		for _, offset := range []time.Duration{90 * time.Minute, 31 * time.Hour, 32 * time.Hour} { // inside a range, overdue, to come
			require.ErrorIs(t, job.Repeat(t.Context(), n, f.start.Add(offset), f.noting(succeed)), guard.ErrInvalid, offset)
		}
		assert.Len(t, f.called(), 1)
		assert.Equal(t, "2000-01-01T02:00:00Z", f.repeat(f.start.Add(2*time.Hour).In(time.FixedZone("", 3600)), nil))
	})
}

func TestRepeatReadsTheZoneOfARecordWithoutOffsets(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("5h10m")
		f.plant(storedRecord)
		assert.Equal(t, "2000-01-01T05:00:00Z", f.repeat(time.Time{}, nil))
		assert.Equal(t, 3, f.status().Last().Number)
		assert.Zero(t, f.status().RetryAt)
		assert.Equal(t, "1999-12-31T07:30:00+01:00", f.repeat(time.Date(1999, 12, 31, 6, 30, 0, 0, time.UTC), nil))
	})
}
