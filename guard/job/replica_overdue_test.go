package job_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

func (f *fleet) blockedAt(offset string) int {
	f.at(offset)
	return len(f.reported(guard.JobBlocked))
}

func TestARunThatHangsIsReportedOnceTheJobIsOverdueAndIsNotCancelled(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.runOn(f.member(guard.Label("runner")), hourly, takes(80*time.Minute))
		f.at("1h")
		f.run(hourly, succeed)
		assert.Zero(t, f.blockedAt("2h1m59s"))
		require.Equal(t, 1, f.blockedAt("2h2m1s"))
		assert.Equal(t, job.Overdue, f.status().State)
		require.EqualError(t, f.reported(guard.JobBlocked)[0].Err,
			`job: the run for 2000-01-01T02:00:00Z is overdue, because one that began at 2000-01-01T01:00:00Z on "runner" has not ended`)
		assert.Equal(t, 1, f.blockedAt("2h6m59s"))
		assert.Equal(t, 2, f.blockedAt("2h7m"))
		assert.Equal(t, 4, f.blockedAt("2h59m"), "the run has ended at 02:20")
		assert.Equal(t, "01:00 succeeded 1", f.history()[0])
	})
}

func TestAManualRunThatHangsIsReported(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed)
		n := f.member().name
		go func() { assert.NoError(t, job.RunNow(t.Context(), n, takes(65*time.Minute))) }()
		assert.Zero(t, f.blockedAt("1h1m59s"))
		assert.Equal(t, 1, f.blockedAt("1h30m"))
	})
}

// cron mails the output of a process when it ends, so the report of the runner itself would reach nobody.
func TestEachRunDueReportsARunThatHasMadeTheJobOverdue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		locks, err := guard.New(f.store) // Its own reports are not counted.
		require.NoError(t, err)
		f.runOn(&member{name: locks.Name("report")}, hourly, takes(3*time.Hour))
		for _, tc := range []struct {
			at      string
			reports int
		}{{"1h5m", 0}, {"2h", 0}, {"2h5m", 1}, {"3h", 2}} {
			f.at(tc.at)
			ran, err := f.runDue(hourly, succeed)
			require.NoError(t, err)
			assert.False(t, ran)
			assert.Len(t, f.reported(guard.JobBlocked), tc.reports, tc.at)
		}
	})
}

func TestARunDueThatWaitsForAnOverdueRunReportsItEveryFiveMinutes(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		locks, err := guard.New(f.store) // Its own reports are not counted.
		require.NoError(t, err)
		f.run(hourly, succeed).stop()
		go func() { assert.NoError(t, job.RunNow(t.Context(), locks.Name("report"), takes(70*time.Minute))) }()
		f.at("1h")
		ran, err := f.runDue(hourly, succeed)
		require.NoError(t, err)
		assert.True(t, ran)
		assert.Len(t, f.reported(guard.JobBlocked), 2)
	})
}

func TestALongRunThatHoldsUpNothingForLongIsNotReported(t *testing.T) {
	for name, play := range map[string]func(*testing.T, *fleet){
		"it ends soon after the next due time": func(_ *testing.T, f *fleet) {
			f.run(hourly, takes(61*time.Minute))
		},
		"the job has no schedule": func(t *testing.T, f *fleet) {
			require.NoError(t, job.RunNow(t.Context(), f.member().name, takes(2*time.Hour)))
		},
		"the job is paused": func(t *testing.T, f *fleet) {
			f.run(hourly, succeed)
			require.NoError(t, job.Pause(t.Context(), f.member().name))
			require.NoError(t, job.RunNow(t.Context(), f.member().name, takes(2*time.Hour)))
		},
		"it is a repeat after downtime": func(_ *testing.T, f *fleet) {
			first := f.run(hourly, takes(time.Hour))
			f.at("1h1m")
			first.stop()
			f.at("2h30m")
			f.run(hourly, takes(time.Minute))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				play(t, f)
				assert.Zero(t, f.blockedAt("2h59m"))
			})
		})
	}
}
