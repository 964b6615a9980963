package job_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

func fail(context.Context, time.Time) error { return io.EOF }

func TestOneReplicaRunsEachDueTimeFromTheNextOn(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("1s")
		assert.Empty(t, f.status().State)
		for range 3 {
			f.run(hourly, takes(time.Minute))
		}
		assert.Equal(t, job.Scheduled, f.status().State)
		f.at("2h")
		assert.Equal(t, []string{"01:00", "02:00"}, f.called())
		info := f.status()
		assert.Equal(t, job.Running, info.State)
		assert.Equal(t, "@every 1h0m0s", info.Schedule)
		assert.WithinDuration(t, f.start.Add(3*time.Hour), info.Next, 0)
		assert.WithinDuration(t, f.start.Add(61*time.Minute), info.LastSuccess, 0)
		f.at("30h30m")
		assert.Len(t, f.status().Runs, 20)
		assert.Len(t, f.reported(guard.JobSucceeded), 30)
		assert.Empty(t, f.reported(guard.JobBlocked))
	})
}

func TestInterruptedRunGetsThreeAttempts(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		runner := f.run(hourly, takes(time.Hour))
		f.at("1h")
		for _, later := range []string{"1h1m", "1h2m", "1h3m"} {
			runner.cut.Store(true)
			f.at(later)
			assert.Equal(t, job.Dead, f.status().State)
			runner = f.run(hourly, takes(time.Hour))
		}
		assert.Equal(t, []string{"01:00 dead 1", "01:00 dead 2", "01:00 dead 3"}, f.history())
		assert.Len(t, f.reported(guard.JobDied), 3)
	})
}

func TestRunIsRepeatedAsSoonAsTheLeaseIsOver(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.run(hourly, takes(time.Hour))
		f.at("1h")
		f.run(hourly, succeed)
		f.at("1h10m")
		first.cut.Store(true)
		f.at("1h10m30.3s")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
	})
}

func TestAtMostOnceOnEitherReplicaPreventsARepeat(t *testing.T) {
	once := []job.Option{job.AtMostOnce()}
	for _, opts := range [][2][]job.Option{{once, nil}, {nil, once}} {
		inFleet(t, func(t *testing.T, f *fleet) {
			first := f.run(hourly, takes(time.Hour), opts[0]...)
			f.at("1h")
			first.cut.Store(true)
			f.run(hourly, succeed, opts[1]...)
			f.at("2h")
			assert.Equal(t, []string{"01:00 dead 1", "02:00 succeeded 1"}, f.history())
		})
	}
}

func TestFailureIsRecordedAndTheJobGoesOn(t *testing.T) {
	for text, fn := range map[string]work{
		"EOF":                                fail,
		"panic: boom":                        func(context.Context, time.Time) error { panic("boom") },
		"the function called runtime.Goexit": func(context.Context, time.Time) error { runtime.Goexit(); return nil },
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.run(hourly, fn)
			f.at("2h30m")
			assert.Equal(t, []string{"01:00 failed 1", "02:00 failed 1"}, f.history())
			assert.Equal(t, text, f.status().Runs[0].Error)
		})
	}
}

func TestRetriesCountAcrossReplicas(t *testing.T) {
	pauses := retry.Constant(25 * time.Minute)
	for attempts, policy := range map[int]retry.Policy{1: pauses.Elapsed(time.Minute), 2: pauses.Attempts(2), 3: pauses} {
		inFleet(t, func(t *testing.T, f *fleet) {
			first := f.run(hourly, fail, job.Retry(policy))
			f.at("1h")
			first.stop()
			f.run(hourly, fail, job.Retry(policy))
			f.at("2h24m")
			want := []string{"01:00 failed 1", "01:00 failed 2", "01:00 failed 3"}[:attempts]
			assert.Equal(t, append(want, "02:00 failed 1"), f.history())
		})
	}
}

func TestNewestRunIsMadeUpAfterDowntime(t *testing.T) {
	for limit, want := range map[time.Duration][]string{
		30 * time.Minute: {"03:00 missed 3", "04:00 succeeded 1"},
		29 * time.Minute: {"04:00 missed 4"},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.run(hourly, succeed).stop()
			f.at("4h30m")
			assert.Equal(t, job.Overdue, f.status().State)
			f.run(hourly, succeed, job.CatchUp(limit))
			assert.Equal(t, want, f.history())
		})
	}
}

func TestOutageFromTheFirstStartLosesNoRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var log bytes.Buffer
		m := f.member(guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&log, nil)))))
		m.cut.Store(true)
		f.runOn(m, hourly, fail)
		f.at("2h10m")
		m.cut.Store(false)
		f.at("2h10m2s")
		assert.Equal(t, []string{"01:00 missed 1", "02:00 failed 1"}, f.history())
		assert.Contains(t, log.String(), `WARN msg="job blocked"`)
		assert.Contains(t, log.String(), `WARN msg="job missed" lock=report due=2000-01-01T01:00:00.000Z missed=1`)
		assert.Contains(t, log.String(), `WARN msg="job failed" lock=report error=EOF due=2000-01-01T02:00:00.000Z attempt=1`)
	})
}

type scheduleFunc func(time.Time) time.Time

func (f scheduleFunc) Next(t time.Time) time.Time { return f(t) }

func TestCountingAYearOfMissedSecondsIsBounded(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		steps := 0
		s := scheduleFunc(func(t time.Time) time.Time { steps++; return job.Every(time.Second).Next(t) })
		f.run(s, succeed).stop()
		f.at("8760h0.5s")
		f.run(s, succeed).stop()
		attempts := f.status().Runs
		require.Len(t, attempts, 2)
		assert.Equal(t, 8760*time.Hour, attempts[0].Due.Sub(f.start))
		assert.Equal(t, time.Second, attempts[0].Due.Sub(attempts[1].Due))
		assert.True(t, attempts[1].AtLeast)
		assert.Less(t, steps, 21_000)
	})
}

func TestLongRunDoesNotOverlap(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for range 2 {
			f.run(hourly, takes(150*time.Minute))
		}
		f.at("3h29m")
		assert.Len(t, f.called(), 1)
		f.at("3h31m")
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 missed 1", "03:00 running 1"}, f.history())
	})
}

func TestMaxHoldFailsARunWithoutARepeat(t *testing.T) {
	deaf := func(context.Context, time.Time) error { time.Sleep(10 * time.Minute); return io.EOF }
	for _, fn := range slices.Repeat([]work{takes(time.Hour), deaf}, 20) { // Either replica may get the lock next.
		inFleet(t, func(t *testing.T, f *fleet) {
			for range 2 {
				f.runOn(f.member(guard.MaxHold(time.Minute)), hourly, fn, job.Retry(retry.Constant(time.Minute)))
			}
			f.at("1h59m")
			assert.Equal(t, []string{"01:00 failed 1"}, f.history())
			assert.Len(t, f.reported(guard.JobFailed), 1)
			assert.Empty(t, f.reported(guard.JobBlocked))
		})
	}
}

func TestSchedulesSideBySideAndRolledBack(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		old := f.run(job.Every(2*time.Hour), succeed)
		f.at("3h10m")
		changed := f.run(job.Every(3*time.Hour), succeed)
		f.at("8h30m")
		old.stop()
		f.at("14h30m")
		assert.Equal(t, job.Succeeded, f.status().State)
		changed.stop()
		f.run(job.Every(2*time.Hour), succeed)
		f.at("16h")
		assert.Equal(t, []string{"02:00", "04:00", "06:00", "08:00", "09:00", "12:00", "16:00"}, f.called())
		assert.Empty(t, f.reported(guard.JobMissed))
	})
}

func TestDeployThatChangesTheScheduleMakesUpTheRunItSwallowed(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(cronIn(t, "0 2,3 * * *", "Europe/Berlin"), succeed).stop()
		f.at("4h")
		f.run(cronIn(t, "0 3 * * *", "UTC"), succeed)
		assert.Equal(t, []string{"01:00 missed 1", "02:00 succeeded 1"}, f.history())
	})
}

func TestManualRunLosesNoScheduledOne(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed)
		f.at("55m")
		require.NoError(t, job.RunNow(t.Context(), f.member().name, takes(10*time.Minute)))
		f.at("1h6m")
		assert.Equal(t, []string{"00:55 succeeded 1", "01:00 succeeded 1"}, f.history())
		assert.True(t, f.status().Runs[1].Manual)
	})
}

func TestStoreClockDecides(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member()
		m.skew.Store(int64(20 * time.Minute))
		f.runOn(m, hourly, succeed)
		f.at("39m59s")
		assert.Empty(t, f.called())
		f.at("40m")
		assert.Equal(t, []string{"01:00"}, f.called())
	})
}

func TestRecordFromTheFutureIsReportedUntilForgotten(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		wrong := f.member()
		wrong.skew.Store(int64(1000 * time.Hour))
		f.runOn(wrong, hourly, succeed).stop()
		m := f.run(hourly, succeed)
		require.Len(t, f.reported(guard.JobBlocked), 1)
		assert.Equal(t, job.Future, f.status().State)
		_, err := job.RunDue(t.Context(), m.name, hourly, succeed)
		require.ErrorContains(t, err, "from the future")
		require.NoError(t, job.Forget(t.Context(), m.name))
		f.at("1h")
		assert.Equal(t, []string{"01:00"}, f.called())
	})
}

func TestSuccessIsSavedAfterAnOutage(t *testing.T) {
	for _, leaseLost := range []bool{false, true} {
		inFleet(t, func(t *testing.T, f *fleet) {
			m := f.run(hourly, takes(time.Second))
			f.at("1h")
			m.noSave.Store(true)
			if m.cut.Store(leaseLost); !leaseLost {
				f.run(hourly, succeed)
			}
			f.at("1h10m")
			m.noSave.Store(false)
			m.cut.Store(false)
			f.at("1h11m")
			assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
			assert.Len(t, f.reported(guard.JobSucceeded), 1)
		})
	}
}

func TestJobRunsOverASlowLinkWhateverItsWaitLimit(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member(guard.NoWait())
		m.delay.Store(int64(2 * time.Second))
		f.runOn(m, hourly, succeed)
		f.at("1h10s")
		assert.Equal(t, []string{"01:00"}, f.called())
	})
}

func TestIdleJobReadsItsRecordEveryFiveMinutes(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, succeed)
		f.at("1s") // The replica has read back the record that it created.
		m.loads.Store(0)
		f.at("59m")
		assert.EqualValues(t, 11, m.loads.Load())
	})
}

func TestRecordAndOtherValuesDoNotOverwriteEachOther(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		ctx, n := t.Context(), f.member().name
		save := func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, 7) }
		require.ErrorIs(t, job.RunNow(ctx, n, func(ctx context.Context, _ time.Time) error { return save(ctx) }), guard.ErrInvalid)
		ran, err := guard.OncePer(ctx, n, time.Hour, save)
		require.ErrorIs(t, err, guard.ErrInvalid)
		assert.False(t, ran)
		jobs, err := job.List(ctx, f.store)
		require.NoError(t, err)
		assert.Equal(t, []job.Info{f.status()}, jobs)

		require.ErrorIs(t, guard.Do(ctx, n, save), guard.ErrInvalid)
		require.NoError(t, job.Forget(ctx, n))
		require.NoError(t, guard.Do(ctx, n, save))
		require.ErrorIs(t, job.Run(ctx, n, hourly, succeed), guard.ErrInvalid)
		require.ErrorIs(t, job.Forget(ctx, n), guard.ErrInvalid)
		jobs, err = job.List(ctx, f.store)
		require.NoError(t, err)
		assert.Empty(t, jobs)
	})
}

func TestBadArgumentsAreNamedAtOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		ctx, n := t.Context(), f.member().name
		for want, err := range map[string]error{
			"zero Name":       job.Run(ctx, guard.Name{}, hourly, succeed),
			"AtMost":          job.Run(ctx, n.With(guard.AtMost(2)), hourly, succeed),
			"schedule is nil": job.Run(ctx, n, nil, succeed),
			"interval 0s":     job.Run(ctx, n, job.Every(0), succeed),
			"a later time":    job.Run(ctx, n, scheduleFunc(func(t time.Time) time.Time { return t }), succeed),
			"never due":       job.Run(ctx, n, scheduleFunc(func(time.Time) time.Time { return time.Time{} }), succeed),
			"function":        job.Run(ctx, n, hourly, nil),
			"option is nil":   job.Run(ctx, n, hourly, succeed, nil),
			"CatchUp(0s)":     job.Run(ctx, n, hourly, succeed, job.CatchUp(0)),
			"Retry(nil)":      job.Run(ctx, n, hourly, succeed, job.Retry(nil)),
			"at least 1,":     job.Run(ctx, n, hourly, succeed, job.MaxInterruptions(0)),
			"limits repeats":  job.Run(ctx, n, hourly, succeed, job.MaxInterruptions(2), job.AtMostOnce()),
			"forbids":         job.Run(ctx, n, hourly, succeed, job.Retry(retry.Default), job.AtMostOnce()),
		} {
			require.ErrorIs(t, err, guard.ErrInvalid)
			require.ErrorContains(t, err, want)
		}
		g, err := guard.New(struct{ guard.Store }{f.store})
		require.NoError(t, err)
		require.ErrorIs(t, job.Run(ctx, g.Name("a"), hourly, succeed), guard.ErrUnsupported)
		require.NoError(t, g.Close(ctx))
		require.ErrorIs(t, job.Run(ctx, g.Name("a"), hourly, succeed), guard.ErrClosed)
		assert.Zero(t, time.Since(f.start))
	})
}

func TestReplicasSendNoReadsJustAfterARunBegins(t *testing.T) {
	for _, length := range []time.Duration{time.Millisecond, time.Minute} {
		inFleet(t, func(t *testing.T, f *fleet) {
			a, b := f.run(hourly, takes(length)), f.run(hourly, takes(length))
			f.at("1h")
			loads := a.loads.Load() + b.loads.Load()
			f.at("1h999ms")
			assert.Equal(t, []string{"01:00"}, f.called())
			assert.Equal(t, loads, a.loads.Load()+b.loads.Load())
		})
	}
}
