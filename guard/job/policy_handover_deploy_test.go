package job_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

func TestDeployRolledBackShowsTheScheduleInUse(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed).stop()
		f.at("10m")
		f.run(cronIn(t, "@monthly", "UTC"), succeed).stop()
		f.at("20m")
		m := f.run(hourly, succeed)
		f.at("5h30m")
		assert.Equal(t, "@every 1h0m0s", f.status().Schedule)
		m.stop()
		f.at("240h")
		assert.Equal(t, job.Overdue, f.status().State)
	})
}

func TestDeployWithRunDueRunsTheDueTimesOfBothSchedules(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.member().name
		for f.at("2m"); time.Since(f.start) < 3*time.Hour; time.Sleep(5 * time.Minute) {
			for _, s := range []job.Schedule{hourly, cronIn(t, "30 * * * *", "UTC")} {
				_, err := job.RunDue(t.Context(), n, s, f.noting(succeed))
				require.NoError(t, err)
			}
		}
		assert.Equal(t, []string{"00:30", "01:00", "01:30", "02:00", "02:30"}, f.called(), f.history())
	})
}

func TestDeployThatRespellsTheScheduleRecordsMissedRuns(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.member().name
		_, err := job.RunDue(t.Context(), n, hourly, succeed)
		require.NoError(t, err)
		f.at("3h")
		_, err = job.RunDue(t.Context(), n, cronIn(t, "@hourly", "UTC"), succeed)
		require.NoError(t, err)
		assert.Equal(t, []string{"00:00 succeeded 1", "02:00 missed 2", "03:00 succeeded 1"}, f.history())
	})
}

func TestDeployAtTheDueTimeKeepsCatchUp(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, succeed, job.CatchUp(time.Minute))
		m.noSave.Store(true)
		f.at("1h0.9s")
		m.noSave.Store(false)
		m.stop()
		require.Empty(t, f.called())
		f.at("9h30m")
		f.run(hourly, succeed, job.CatchUp(time.Minute))
		assert.Empty(t, f.called(), "a run began over eight hours late")
	})
}

func TestDeployThatClosesTheGuardEndsRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		g, err := guard.New(f.store)
		require.NoError(t, err)
		time.AfterFunc(time.Second, func() { assert.NoError(t, g.Close(t.Context())) })
		require.ErrorIs(t, job.Run(t.Context(), g.Name("report"), hourly, succeed), guard.ErrClosed)
		assert.Less(t, time.Since(f.start), 5*time.Second)
	})
}

func TestReplicaThatStartsDuringARunReportsTheNextDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, takes(time.Hour))
		f.at("1h10m")
		before := len(f.reported(guard.JobChecked))
		f.run(hourly, succeed)
		events := f.reported(guard.JobChecked)[before:]
		require.NotEmpty(t, events)
		assert.Equal(t, 2*time.Hour, events[0].Next.Sub(f.start))
	})
}

// Kubernetes restarts the killed container of a CronJob after 10 s, which is within the TTL.
func TestRunDueAfterARestartDoesNotTakeADeadRunnerForAlive(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		killed := f.run(hourly, takes(time.Minute))
		f.at("1h1s")
		killed.cut.Store(true)
		f.at("1h11s")
		ran, err := job.RunDue(t.Context(), f.member().name, hourly, succeed)
		require.NoError(t, err)
		assert.True(t, ran)

		f.run(hourly, takes(time.Hour))
		f.at("2h10m")
		ran, err = job.RunDue(t.Context(), f.member().name, hourly, succeed)
		require.NoError(t, err)
		assert.False(t, ran)
		assert.Less(t, time.Since(f.start), 2*time.Hour+10*time.Minute+20*time.Second, "a living runner is recognized by its renewal")
	})
}

// lossy delays every request, and loses one answer.
type lossy struct {
	guard.Store
	guard.Saver
	delay time.Duration
	left  atomic.Int32
}

func over[T any](ctx context.Context, l *lossy, request func() (T, error)) (zero T, _ error) {
	if err := takes(l.delay/2)(ctx, time.Time{}); err != nil {
		return zero, err
	}
	v, err := request()
	back := l.delay / 2
	if l.left.Add(-1) == 0 {
		back = time.Hour
	}
	if err := takes(back)(ctx, time.Time{}); err != nil {
		return zero, err
	}
	return v, err
}

func (l *lossy) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return over(ctx, l, func() (guard.Lease, error) { return l.Store.Acquire(ctx, r) })
}

func (l *lossy) Release(ctx context.Context, r guard.Lease) error {
	_, err := over(ctx, l, func() (int, error) { return 0, l.Store.Release(ctx, r) })
	return err
}

func (l *lossy) Load(ctx context.Context, r guard.Lease) (guard.Saved, error) {
	return over(ctx, l, func() (guard.Saved, error) { return l.Saver.Load(ctx, r) })
}

func (l *lossy) Save(ctx context.Context, r guard.Lease, v guard.Saved) (guard.Version, error) {
	return over(ctx, l, func() (guard.Version, error) { return l.Saver.Save(ctx, r, v) })
}

func TestLossyLinkRunsEachDueTimeOnce(t *testing.T) {
	for _, delay := range []time.Duration{2 * time.Millisecond, 700 * time.Millisecond, 1500 * time.Millisecond, 3 * time.Second} {
		for lost := range int32(20) {
			t.Run(fmt.Sprint(delay, "/", lost), func(t *testing.T) {
				inFleet(t, func(t *testing.T, f *fleet) {
					l := &lossy{Store: f.store, Saver: f.store.(guard.Saver), delay: delay}
					f.store = l
					f.at("30m")
					for range 3 {
						f.run(hourly, takes(time.Second), job.AtMostOnce())
					}
					f.at("59m59s")
					l.left.Store(lost)
					f.at("2h5m")
					assert.Equal(t, []string{"01:00", "02:00"}, f.called())
					assert.Equal(t, []string{"01:00 succeeded 1", "02:00 succeeded 1"}, f.history())
				})
			})
		}
	}
}

func TestLossyLinkDoesNotRepeatARunThatMaxHoldEnded(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.runOn(f.member(guard.MaxHold(time.Minute)), hourly, takes(time.Hour))
		f.at("1h57s")
		m.noSave.Store(true)
		f.at("1h61s")
		m.noSave.Store(false)
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 failed 1"}, f.history())
	})
}
