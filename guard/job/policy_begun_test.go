package job_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// callOnce calls RunDue under AtMostOnce, with a catch-up that reaches the newest due time of all these tests.
func (f *fleet) callOnce(n guard.Name, at string, s job.Schedule) (ran bool) {
	f.t.Helper()
	f.at(at)
	ran, err := job.RunDue(f.t.Context(), n, s, f.noting(succeed), job.AtMostOnce(), job.CatchUp(24*time.Hour))
	require.NoError(f.t, err)
	return ran
}

func TestRunDueDoesNotBeginAgainWhatItsGuardHasBegun(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare func(f *fleet, restart func()) (lose func())
		history []string
	}{
		"an empty store": {
			func(_ *fleet, restart func()) func() { return restart },
			[]string{"02:00 unknown 1"},
		},
		"an older record": {backUp, []string{"00:00 succeeded 1", "02:00 unknown 2"}},
		"a record in which the start was taken back": {
			func(f *fleet, _ func()) func() {
				return func() {
					f.rewrite(func(r *runs.Record) { r.Runs, r.Job.Open = r.Runs[1:], runs.Open{Due: r.Runs[0].Due} })
				}
			},
			[]string{"00:00 succeeded 1", "01:00 succeeded 1", "02:00 unknown 1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				m := f.member()
				require.True(t, f.callOnce(m.name, "0s", hourly))
				lose := tc.prepare(f, restart)
				require.True(t, f.callOnce(m.name, "1h", hourly))
				require.True(t, f.callOnce(m.name, "2h", hourly))
				lose()

				derived := m.locks.With(guard.TTL(time.Minute)).Name("report")
				assert.False(t, f.callOnce(derived, "2h50m", hourly))
				assert.Equal(t, tc.history, f.history())
				assert.Equal(t, job.Unknown, f.status().State)
				_, err := job.RunDue(t.Context(), m.name, hourly, succeed, job.AtMostOnce(), job.RequireSuccess())
				require.ErrorIs(t, err, job.ErrNotSucceeded)
				assert.True(t, f.callOnce(m.name, "3h", hourly))
			})
		})
	}
}

func TestAGuardRemembersOnlyTheExactDueTimesOfAtMostOnce(t *testing.T) {
	for name, runsAfterTheLoss := range map[string]func(*fleet, *member) bool{
		"the next due time": func(f *fleet, m *member) bool { return f.callOnce(m.name, "3h", hourly) },
		"an earlier due time of another schedule": func(f *fleet, m *member) bool {
			return f.callOnce(m.name, "2h20m", cronIn(f.t, "30 1 * * *", "UTC"))
		},
		"another job":   func(f *fleet, m *member) bool { return f.callOnce(m.locks.Name("other"), "2h20m", hourly) },
		"another Guard": func(f *fleet, _ *member) bool { return f.callOnce(f.member().name, "2h20m", hourly) },
		"without AtMostOnce": func(f *fleet, m *member) bool {
			ran, err := job.RunDue(f.t.Context(), m.name, hourly, succeed, job.CatchUp(time.Hour))
			require.NoError(f.t, err)
			return ran
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				m := f.member()
				require.True(t, f.callOnce(m.name, "2h", hourly))
				f.pauseAt("2h5m")
				require.False(t, f.callOnce(m.name, "2h10m", hourly))
				restart()
				assert.True(t, runsAfterTheLoss(f, m))
			})
		})
	}
}

func TestForgetWinsOverTheMemoryOfRunDue(t *testing.T) {
	twoHourly := job.Every(2 * time.Hour)
	for name, tc := range map[string]struct {
		sameGuard bool
		nextCall  string
		history   []string
		says      string // under RequireSuccess
	}{
		"by another Guard, a minute before": {false, "2h31m", nil, "before Forget"},
		"by the same Guard, an hour before": {true, "3h30m", nil, "before Forget"},
		// The trace of Forget has expired, so this looks like a lost record.
		"by another Guard, an hour before": {false, "3h30m", []string{"02:00 unknown 1"}, "is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				n, operator := f.member().name, f.member().name
				if tc.sameGuard {
					operator = n
				}
				require.True(t, f.callOnce(n, "2h", twoHourly))
				f.pauseAt("2h10m")
				require.False(t, f.callOnce(n, "2h30m", twoHourly))
				require.NoError(t, job.Forget(t.Context(), operator))

				assert.False(t, f.callOnce(n, tc.nextCall, twoHourly))
				assert.Zero(t, f.status().PausedAt)
				assert.Zero(t, f.status().LastSuccess)
				assert.Equal(t, tc.history, f.history())
				_, err := job.RunDue(t.Context(), n, twoHourly, succeed, job.AtMostOnce(), job.RequireSuccess())
				require.ErrorContains(t, err, tc.says)
				assert.True(t, f.callOnce(n, "4h", twoHourly))
			})
		})
	}
}

func TestForgetMakesADueTimeDueAgainThatAWrongClockHasBegun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member()
		m.skew.Store(int64(2 * time.Hour))
		require.True(t, f.callOnce(m.name, "0s", hourly))
		m.skew.Store(0)
		require.Equal(t, job.Future, f.status().State)
		require.NoError(t, job.Forget(t.Context(), m.name))
		assert.True(t, f.callOnce(m.name, "2h", hourly))
		assert.Equal(t, []string{"02:00", "02:00"}, f.called())
	})
}

func TestAGuardDropsTheJobThatItUsedLeastRecently(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		m := f.member()
		idle, busy := m.locks.Name("idle"), m.locks.Name("busy")
		require.True(t, f.callOnce(busy, "0s", hourly))
		require.True(t, f.callOnce(idle, "0s", hourly))
		require.False(t, f.callOnce(busy, "0s", hourly))
		for i := range 9_999 {
			runs.BegunOf(m.name).Add(strconv.Itoa(i), f.start)
		}
		restart()
		assert.False(t, f.callOnce(busy, "10m", hourly))
		assert.True(t, f.callOnce(idle, "10m", hourly))
	})
}
