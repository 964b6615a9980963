package job_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
	"github.com/holdfast-go/holdfast/retry"
)

// volatile is a store that can restart without its data.
type volatile struct {
	data atomic.Pointer[memstore.Store]
}

func (v *volatile) Unwrap() guard.Store { return v.data.Load() }

func (v *volatile) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return v.data.Load().Acquire(ctx, r)
}

func (v *volatile) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return v.data.Load().Renew(ctx, l)
}

func (v *volatile) Release(ctx context.Context, l guard.Lease) error {
	return v.data.Load().Release(ctx, l)
}

func (v *volatile) Save(ctx context.Context, l guard.Lease, s guard.Saved) (guard.Version, error) {
	return v.data.Load().Save(ctx, l, s)
}

func (v *volatile) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return v.data.Load().Load(ctx, l)
}

func (v *volatile) ListSaved(ctx context.Context, each func(string, guard.Saved) bool) error {
	return v.data.Load().ListSaved(ctx, each)
}

func inVolatileFleet(t *testing.T, test func(t *testing.T, f *fleet, restart func())) {
	t.Helper()
	inFleet(t, func(t *testing.T, f *fleet) {
		v := &volatile{}
		restart := func() { v.data.Store(memstore.New()) }
		restart()
		f.store = v
		test(t, f, restart)
	})
}

func TestAtMostOnceBeginsNothingThatMayHaveBegunUnderALostRecord(t *testing.T) {
	other := cronIn(t, "0 0 1 6 *", "UTC")
	for name, first := range map[string]func(*fleet){
		"the stale replica starts the record": func(*fleet) {},
		"a new replica starts it":             func(f *fleet) { f.run(hourly, succeed, job.AtMostOnce()) },
		"one with another schedule starts it": func(f *fleet) { f.run(other, succeed) },
		"a manual run starts it":              func(f *fleet) { require.NoError(f.t, job.RunNow(f.t.Context(), f.member().name, succeed)) },
	} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				runner, stale := f.run(hourly, succeed, job.AtMostOnce()), f.run(hourly, succeed, job.AtMostOnce())
				f.at("59m")
				stale.cut.Store(true)
				f.at("1h2m")
				runner.stop()
				restart()
				first(f)
				stale.cut.Store(false)
				f.at("1h10m")
				assert.Equal(t, []string{"01:00"}, f.called())
				assert.Contains(t, f.history(), "01:00 unknown 1")
				assert.False(t, f.status().State.Healthy())
				require.Len(t, f.reported(guard.JobMissed), 1)
				f.at("2h")
				assert.Equal(t, []string{"01:00", "02:00"}, f.called())
			})
		})
	}
}

func TestAtMostOnceDoesNotTrustARecordThatIsYoungerThanTheDueTime(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		runner, neverConnected := f.run(hourly, succeed, job.AtMostOnce()), f.member()
		neverConnected.cut.Store(true)
		f.runOn(neverConnected, hourly, succeed, job.AtMostOnce())
		f.at("1h2m")
		runner.stop()
		restart()
		neverConnected.cut.Store(false)
		f.at("1h10m")
		assert.Equal(t, []string{"01:00 unknown 1"}, f.history())
	})
}

func TestByDefaultTheNewestDoubtfulDueTimeIsRun(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		m := f.run(hourly, succeed)
		f.at("1h30m")
		m.cut.Store(true)
		f.at("4h30m")
		restart()
		m.cut.Store(false)
		f.at("4h31m")
		assert.Equal(t, []string{"01:00 succeeded 1", "03:00 unknown 2", "04:00 succeeded 1"}, f.history())
	})
}

func TestAReplicaWritesBackWhatItHasSeen(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		results := []error{nil, assert.AnError}
		f.run(hourly, func(_ context.Context, due time.Time) error { return results[due.Hour()-1] })
		f.at("2h10m")
		require.NoError(t, job.Pause(t.Context(), f.member().name))
		f.at("2h20m")
		before := f.status()
		restart()
		f.at("2h26m")
		after := f.status()
		before.State, before.Runs, before.Time = job.Unknown, before.Runs[:1], after.Time
		assert.Equal(t, before, after)
		assert.Len(t, f.reported(guard.JobFailed), 1)
	})
}

// The replica has not read the record since Resume, and the job would have stayed paused in silence.
func TestAPauseThatWasWrittenBackRaisesAlertsUntilItIsConfirmed(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		n := f.run(hourly, succeed).name
		require.NoError(t, job.Pause(t.Context(), n))
		f.at("21m")
		require.NoError(t, job.Resume(t.Context(), n))
		restart()
		f.at("1h30m")
		assert.Equal(t, job.Unknown, f.status().State)
		require.NoError(t, job.Pause(t.Context(), n))
		f.at("2h30m")
		assert.Equal(t, job.Paused, f.status().State)
		assert.Equal(t, []string{"01:00 missed 1", "02:00 paused 1"}, f.history())
		assert.Len(t, f.reported(guard.JobMissed), 1)
	})
}

func TestAPauseThatIsOverIsNotWrittenBack(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, succeed)
		stale := f.run(hourly, succeed)
		require.NoError(t, job.Pause(t.Context(), f.member().name))
		f.at("10m")
		stale.cut.Store(true)
		require.NoError(t, job.Resume(t.Context(), f.member().name))
		f.at("20m")
		restart()
		f.at("30m")
		stale.cut.Store(false)
		f.at("1h")
		assert.Equal(t, []string{"01:00"}, f.called())
	})
}

func TestARunThatLosesItsRecordIsRepeated(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, takes(time.Minute))
		f.at("1h5s")
		restart()
		f.at("1h5m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
	})
}

// Any newer entry used to suppress the write-back, although it said nothing about 01:00.
func TestARunThatLosesItsRecordIsRepeatedAfterAnotherRun(t *testing.T) {
	for name, other := range map[string]func(*fleet){
		"01:05": func(f *fleet) { require.NoError(f.t, job.RunNow(f.t.Context(), f.member().name, succeed)) },
		"01:06": func(f *fleet) { f.run(cronIn(f.t, "6 1 * * *", "UTC"), succeed) },
	} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				runner := f.run(hourly, takes(20*time.Minute))
				f.at("1h5m")
				runner.cut.Store(true)
				restart()
				other(f)
				f.at("1h7m")
				runner.cut.Store(false)
				f.at("1h50m")
				assert.Equal(t, []string{"01:00 dead 1", name + " succeeded 1", "01:00 succeeded 2"}, f.history())
			})
		})
	}
}

func TestAManualRunAfterALostRecordKeepsThePendingRetry(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, func(context.Context, time.Time) error { return assert.AnError }, job.Retry(retry.Constant(20*time.Minute)))
		f.at("1h11m")
		restart()
		require.NoError(t, job.RunNow(t.Context(), f.member().name, succeed))
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 failed 1", "01:11 succeeded 1", "01:00 failed 2"}, f.history())
	})
}

func TestARetryIsNotWrittenBackOnceTheRecordHasGoneFurther(t *testing.T) {
	for name, tc := range map[string]struct {
		lostAt, backAt string
		history        []string
	}{
		"the retry has succeeded":    {"1h30m", "1h40m", []string{"01:00 succeeded 2"}},
		"the next due time has come": {"2h10m", "2h20m", []string{"01:00 failed 1", "02:00 succeeded 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				again := job.Retry(retry.Constant(20 * time.Minute))
				stale := f.run(hourly, func(context.Context, time.Time) error { return assert.AnError }, again)
				f.at("1h10m")
				stale.cut.Store(true)
				f.run(hourly, succeed, again)
				f.at(tc.lostAt)
				restart()
				f.at(tc.backAt)
				stale.cut.Store(false)
				time.Sleep(10 * time.Minute)
				assert.Equal(t, tc.history, f.history())
			})
		})
	}
}

func TestAStandbyDoesNotGuessHowARunHasEnded(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		runner := f.run(hourly, takes(time.Minute), job.AtMostOnce())
		f.at("1h")
		standby := f.run(hourly, succeed, job.AtMostOnce())
		standby.cut.Store(true)
		f.at("1h2m")
		runner.stop()
		restart()
		standby.cut.Store(false)
		f.at("1h5m")
		assert.Equal(t, []string{"01:00 unknown 1"}, f.history())
		assert.Len(t, f.called(), 1)
	})
}

func TestARunThatHasLeftTheHistoryIsNotWrittenBack(t *testing.T) {
	tier.SlowUnderRace(t)
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, takes(time.Minute))
		f.at("1h")
		standby := f.run(hourly, succeed)
		standby.cut.Store(true)
		f.at("1h30m")
		restart()
		f.at("24h30m")
		standby.cut.Store(false)
		f.at("24h40m")
		assert.Empty(t, f.reported(guard.JobDied))
		assert.Equal(t, job.Succeeded, f.status().State)
	})
}

func TestAFailoverToAnOlderRecordRepeatsNothing(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.run(hourly, succeed).name
		old, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)
		f.at("1h1m")
		f.plant(old.Value)
		f.at("1h10m")
		assert.Equal(t, []string{"01:00"}, f.called())
		assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
	})
}

func TestForgetStartsANewRecordAndRepeatsNothingUnderAtMostOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for range 3 {
			f.run(hourly, succeed, job.AtMostOnce())
		}
		f.at("1h0.5s")
		require.NoError(t, job.Forget(t.Context(), f.member().name))
		f.at("1h30m")
		assert.Equal(t, []string{"01:00"}, f.called())
		assert.Zero(t, f.status().LastSuccess)
		assert.NotContains(t, f.history(), "01:00 succeeded 1")
	})
}
