package job_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// call is one call of RunDue by a new process, at that long after midnight.
func (f *fleet) call(at string, s job.Schedule, opts ...job.Option) (ran bool) {
	f.t.Helper()
	f.at(at)
	ran, err := job.RunDue(f.t.Context(), f.member().name, s, f.noting(succeed), opts...)
	require.NoError(f.t, err)
	return ran
}

func TestAChangeOfScheduleCostsNoNight(t *testing.T) {
	type deploy struct{ at, cron string }
	for name, tc := range map[string]struct {
		deploys []deploy
		want    []string // from the second night on
	}{
		"later":                     {[]deploy{{"12h", "0 3"}}, []string{"02:30 replaced 1", "03:00 succeeded 1"}},
		"earlier":                   {[]deploy{{"12h", "0 2"}}, []string{"02:00 succeeded 1", "02:30 replaced 1"}},
		"earlier, between the two":  {[]deploy{{"26h15m", "0 2"}}, []string{"02:30 succeeded 1"}},
		"rolled back between them":  {[]deploy{{"12h", "0 3"}, {"26h45m", "30 2"}}, []string{"02:30 replaced 1", "03:00 succeeded 1"}},
		"twice in the same morning": {[]deploy{{"26h15m", "0 2"}, {"26h20m", "10 2"}}, []string{"02:30 succeeded 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				m := f.run(cronIn(t, "30 2 * * *", "UTC"), succeed)
				for _, d := range tc.deploys {
					f.at(d.at)
					m.stop()
					m = f.run(cronIn(t, d.cron+" * * *", "UTC"), succeed)
				}
				for ; time.Since(f.start) < 28*time.Hour; time.Sleep(time.Minute) {
					require.Contains(t, []job.State{job.Succeeded, job.Running}, f.status().State, time.Now())
				}
				assert.Equal(t, tc.want, f.history()[1:])
				assert.Empty(t, f.reported(guard.JobMissed))
			})
		})
	}
}

func TestALateFirstCallAfterAChangeOfScheduleLosesNoNight(t *testing.T) {
	before, after := cronIn(t, "30 2 * * *", "UTC"), cronIn(t, "0 2 * * *", "UTC")
	t.Run("it runs within CatchUp", func(t *testing.T) {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.call("2h30m", before)
			assert.True(t, f.call("26h1m30s", after, job.CatchUp(time.Hour)))
			f.at("40h")
			assert.Equal(t, job.Succeeded, f.status().State)
			f.call("50h", after)
			assert.Equal(t, []string{"02:30 succeeded 1", "02:00 succeeded 1", "02:30 replaced 1", "02:00 succeeded 1"}, f.history())
		})
	})
	t.Run("otherwise the night is overdue, and then missed", func(t *testing.T) {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.call("2h30m", before)
			assert.False(t, f.call("26h1m30s", after))
			f.at("26h33m")
			assert.Equal(t, job.Overdue, f.status().State)
			f.call("50h", after)
			assert.Equal(t, []string{"02:30 succeeded 1", "02:30 missed 1", "02:00 succeeded 1"}, f.history())
		})
	})
	t.Run("or a later call makes it up", func(t *testing.T) {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.call("2h30m", before)
			f.call("26h5m", after)
			assert.True(t, f.call("26h35m", after))
		})
	})
	t.Run("a night that has run is not run again", func(t *testing.T) {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.call("2h", after)
			assert.False(t, f.call("12h", before, job.CatchUp(24*time.Hour)))
		})
	})
}

func TestCallersOfRunDueLeaveEachOthersDueTimesAlone(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for _, at := range []string{"30m", "1h5m"} {
			f.call(at, hourly)
			f.call(at, cronIn(t, "2 * * * *", "UTC"))
		}
		assert.Equal(t, []string{"01:00 succeeded 1", "01:02 succeeded 1"}, f.history())
	})
}

func TestARollbackAfterDowntimeRecordsWhatWasMissed(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		monthly := cronIn(t, "@monthly", "UTC")
		f.run(monthly, succeed).stop()
		f.run(hourly, succeed).stop()
		f.at("3h30m")
		f.run(monthly, succeed)
		assert.Equal(t, []string{"02:00 missed 2", "03:00 succeeded 1"}, f.history())
	})
}

func TestAnAbortedCanaryDoesNotHideAnOverdueJob(t *testing.T) {
	for _, oldStops := range []string{"13h", "60h"} {
		inFleet(t, func(t *testing.T, f *fleet) {
			old := f.run(cronIn(t, "30 2 * * *", "UTC"), succeed)
			f.at("12h")
			f.run(cronIn(t, "30 2 1 * *", "UTC"), succeed).stop()
			f.at(oldStops)
			old.stop()
			assert.Equal(t, job.Succeeded, f.status().State)
			time.Sleep(15 * time.Hour)
			info := f.status()
			assert.Equal(t, job.Overdue, info.State)
			assert.Less(t, time.Since(info.Next), 2*time.Hour)
		})
	}
}

func TestAScheduleThatServesTheJobIsTheCurrentOne(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		old := f.run(hourly, succeed)
		f.call("10m", cronIn(t, "@monthly", "UTC"))
		f.at("1h30m")
		old.stop()
		f.at("2h3m")
		assert.Equal(t, job.Overdue, f.status().State)
		assert.Equal(t, "@every 1h0m0s", f.status().Schedule)
	})
}

func TestAChangeToARarerScheduleCausesNoExtraRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("30m")
		m := f.run(hourly, succeed)
		f.at("2h10m")
		m.stop()
		f.run(cronIn(t, "@monthly", "UTC"), succeed)
		f.at("10h")
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 succeeded 1", "03:00 replaced 1"}, f.history())
	})
}

func TestTheOldestOfNineSchedulesLeaves(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for minute := range 9 {
			f.run(cronIn(t, fmt.Sprint(minute, " 1 * * *"), "UTC"), succeed).stop()
		}
		saved, err := guard.LoadSaved(t.Context(), f.member().name)
		require.NoError(t, err)
		assert.Equal(t, 8, strings.Count(saved.Value, `"text"`))
		assert.NotContains(t, saved.Value, `"0 1 * * *`)
	})
}

func TestAScheduleThatHasLeftIsNotOverdueBehindALongRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(cronIn(t, "30 2 * * *", "UTC"), succeed).stop()
		f.run(cronIn(t, "0 2 * * *", "UTC"), takes(time.Hour))
		f.at("2h59m")
		assert.Equal(t, job.Running, f.status().State)
	})
}

func TestALateReplicaStillRunsADueTimeThatWasReplaced(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		late := f.run(cronIn(t, "30 2 * * *", "UTC"), succeed)
		f.run(cronIn(t, "0 2 * * *", "UTC"), succeed)
		late.cut.Store(true)
		f.at("2h40m")
		late.cut.Store(false)
		f.at("2h41m")
		assert.Equal(t, []string{"02:00 succeeded 1", "02:30 replaced 1", "02:30 succeeded 1"}, f.history())
	})
}

func TestAFrequentScheduleDoesNotPushADueTimeOverTheHorizon(t *testing.T) {
	tier.SlowUnderRace(t)
	inFleet(t, func(t *testing.T, f *fleet) {
		f.call("1m", hourly)
		f.run(job.Every(13*time.Second), succeed)
		f.at("1h3m")
		assert.Contains(t, f.history(), "01:00 replaced 1")
	})
}

func TestDueTimesCountFromTheLastRunOfOncePer(t *testing.T) {
	for name, tc := range map[string]struct {
		lastRun, start string
		want           []string
	}{
		"downtime over the first night":  {"2h30m", "30h", []string{"02:30 succeeded 1"}},
		"a due time in the cool-down":    {"9h", "28h", []string{"02:30 succeeded 1"}},
		"it ran a little before the due": {"2h", "14h", []string{"02:30 replaced 1", "02:30 succeeded 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.at(tc.lastRun)
				_, err := guard.OncePer(t.Context(), f.member().name, 24*time.Hour, func(context.Context) error { return nil })
				require.NoError(t, err)
				f.at(tc.start)
				f.run(cronIn(t, "30 2 * * *", "UTC"), succeed)
				f.at("36h")
				assert.Equal(t, tc.want, f.history()[1:])
			})
		})
	}
}

func TestARunOfOncePerReplacesNoDueTimeAfterItsCoolDown(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("1h")
		_, err := guard.OncePer(t.Context(), f.member().name, time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		assert.True(t, f.call("2h31m", cronIn(t, "30 2 * * *", "UTC")))
	})
}

func TestTheFirstDueTimeEndsTheCoolDownOfOncePer(t *testing.T) {
	for result, want := range map[error][]string{nil: {"03:00"}, assert.AnError: {"02:00", "03:00"}} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.at("1h58m")
			_, err := guard.OncePer(t.Context(), f.member().name, 24*time.Hour, func(context.Context) error { return result })
			require.ErrorIs(t, err, result)
			f.run(hourly, succeed)
			f.at("3h")
			assert.Equal(t, want, f.called(), "only a run that has succeeded replaces a due time")
		})
	}
}

func TestTheCoolDownOfARunThatTheRecordLacksIsLeftAlone(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		withoutRecords, err := guard.New(struct{ guard.Store }{f.store})
		require.NoError(t, err)
		for _, n := range []guard.Name{f.member().name, withoutRecords.Name("report")} {
			ran, err := guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error { return nil })
			require.NoError(t, err)
			require.True(t, ran)
			f.at("1h")
		}
		f.run(hourly, succeed)
		f.at("1h30m")
		assert.Empty(t, f.called())
	})
}

func TestADeadRunnerOfOncePerIsNotHealthy(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member()
		_, _ = guard.OncePer(t.Context(), m.name, 24*time.Hour, func(context.Context) error {
			f.at("1s")
			m.cut.Store(true)
			f.at("1h")
			assert.Equal(t, job.Dead, f.status().State)
			m.cut.Store(false)
			return nil
		})
	})
}

func TestTheCoolDownOfOncePerBlocksNothingBeforeTheFirstDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		nightly := cronIn(t, "30 2 * * *", "UTC")
		f.at("2h30m")
		_, err := guard.OncePer(t.Context(), f.member().name, 24*time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		assert.False(t, f.call("14h", nightly, job.RequireSuccess()))
		f.run(nightly, succeed)
		f.at("25h")
		assert.Empty(t, f.reported(guard.JobBlocked))
		assert.Equal(t, "30 2 * * * (UTC)", f.status().Schedule)
	})
}

func TestARecentRunOfThePreviousScheduleSatisfiesALateFirstCall(t *testing.T) {
	for _, tc := range []struct {
		cron, at string
		runs     bool
	}{
		{"59 13 * * *", "14h5m", false},
		{"1 14 * * *", "14h5m", true},
	} {
		t.Run(tc.cron, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				require.True(t, f.call("2h", cronIn(t, "0 2 * * *", "UTC")))
				assert.Equal(t, tc.runs, f.call(tc.at, cronIn(t, tc.cron, "UTC"), job.CatchUp(6*time.Hour), job.RequireSuccess()))
			})
		})
	}
}
