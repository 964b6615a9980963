package job_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

// locksElsewhere returns a job that tries a lock over the link of m, and hides its error.
func locksElsewhere(m *member) work {
	return func(ctx context.Context, _ time.Time) error {
		if _, err := guard.Try(ctx, m.locks.Name("ledger"), func(context.Context) error { return nil }); err != nil {
			return errors.New("billing has failed")
		}
		return nil
	}
}

func TestRunWhoseInnerLockIsUnreachableIsRepeatedAfterAPause(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		other := f.member()
		other.cut.Store(true)
		for range 3 {
			f.run(hourly, locksElsewhere(other))
		}
		f.at("1h45s")
		other.cut.Store(false)
		assert.WithinDuration(t, f.start.Add(61*time.Minute), f.status().RetryAt, 0)
		f.at("1h2m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 dead 2", "01:00 succeeded 3"}, f.history())
		assert.Equal(t, "guard: store unavailable: billing has failed", f.status().Runs[1].Error)
	})
}

func TestPausedRepeatComesBeforeNewerRuns(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		other := f.member()
		other.cut.Store(true)
		first := f.run(hourly, locksElsewhere(other))
		f.at("1h1s")
		first.stop()
		f.at("2h1m")
		f.run(hourly, succeed)
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2", "02:00 succeeded 1"}, f.history())
	})
}

func TestRetryTakesOverWhenInnerCallsHaveUsedUpTheLimit(t *testing.T) {
	for attempts, opts := range map[int][]job.Option{
		3: nil,
		1: {job.AtMostOnce()},
		5: {job.MaxInterruptions(5)},
		6: {job.Retry(retry.Constant(time.Minute).Attempts(4))},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			other := f.member()
			other.cut.Store(true)
			f.run(hourly, locksElsewhere(other), opts...)
			f.at("1h59m")
			assert.Len(t, f.called(), attempts)
			assert.Equal(t, job.Dead, f.status().State)
		})
	}
}

func TestOrderlyStopsCountOnlyAfterTheNextDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.run(hourly, takes(time.Hour))
		f.at("1h")
		first.stop()
		for range 4 {
			f.run(hourly, takes(time.Hour)).stop()
		}
		assert.True(t, f.status().Runs[0].Stopped)
		assert.WithinDuration(t, time.Now(), f.status().RetryAt, 0)
		f.at("2h")
		for range 4 {
			f.run(hourly, takes(time.Hour)).stop()
		}
		assert.Equal(t, []string{"01:00 dead 7", "01:00 dead 8", "02:00 dead 1"}, f.history()[6:])
	})
}

func TestADeadlineOrALostOuterLockIsNoOrderlyStop(t *testing.T) {
	for _, end := range []func(context.Context) (context.Context, context.CancelFunc){
		func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, time.Second)
		},
		func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancelCause(ctx)
			time.AfterFunc(time.Second, func() { cancel(guard.ErrLost) })
			return ctx, func() {}
		},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			for range 5 {
				ctx, cancel := end(t.Context())
				_, _ = job.RunDue(ctx, f.member().name, hourly, takes(time.Minute))
				cancel()
			}
			assert.Equal(t, []string{"00:00 dead 1", "00:00 dead 2", "00:00 dead 3"}, f.history())
			time.Sleep(time.Second)
		})
	}
}

// A supervisor kills a process whose Shutdown has no deadline.
func TestAKillDuringShutdownIsAnOrderlyStop(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member()
		go job.Run(t.Context(), m.name, hourly, takes(time.Hour), job.MaxInterruptions(1))
		f.at("1h1m")
		go m.locks.Shutdown(t.Context())
		f.at("1h2m")
		m.noSave.Store(true)
		inspector, _ := guard.As[guard.Inspector](f.store)
		require.NoError(t, inspector.Break(t.Context(), "report", f.status().Runs[0].Token))
		f.run(hourly, succeed, job.MaxInterruptions(1))
		f.at("1h3m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
		assert.Equal(t, "the process was shut down", f.status().Runs[1].Error)
	})
}

func TestShutdownEndsRunAtOnceEvenInAnOutage(t *testing.T) {
	for _, cut := range []bool{false, true} {
		inFleet(t, func(t *testing.T, f *fleet) {
			m := f.member()
			m.cut.Store(cut)
			returned := make(chan error)
			go func() { returned <- job.Run(t.Context(), m.name, hourly, succeed) }()
			f.at("10s")
			require.NoError(t, m.locks.Shutdown(t.Context()))
			require.ErrorIs(t, <-returned, guard.ErrClosed)
			assert.Equal(t, 10*time.Second, time.Since(f.start))
		})
	}
}

// wrapper forwards everything to an observer, as one that filters or enriches events does.
type wrapper struct {
	guard.Observer
	guard.JobObserver
}

func TestAPanicIsLoggedOnceWithItsStack(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	var byDefault, own bytes.Buffer
	slog.SetDefault(slog.New(slog.NewTextHandler(&byDefault, nil)))
	log := guard.Log(slog.New(slog.NewTextHandler(&own, nil)))
	for _, tc := range []struct {
		observer    guard.Observer // beside the fleet, which watches jobs and logs nothing
		unsaved     bool
		want, empty *bytes.Buffer
	}{
		{nil, false, &byDefault, &own},
		{nil, true, &byDefault, &own},
		{log, false, &own, &byDefault},
		{wrapper{log, log.(guard.JobObserver)}, false, &own, &byDefault},
	} {
		byDefault.Reset()
		own.Reset()
		inFleet(t, func(t *testing.T, f *fleet) {
			m := f.member(guard.Observe(tc.observer))
			f.runOn(m, hourly, func(context.Context, time.Time) error {
				m.cut.Store(tc.unsaved)
				panic("a bug")
			})
			f.at("1h10m")
			m.stop()
			synctest.Wait()
		})
		assert.Equal(t, 1, strings.Count(tc.want.String(), `panic: a bug\n\nstack:`), tc.want.String())
		assert.Contains(t, tc.want.String(), "interrupt_test.go")
		assert.Empty(t, tc.empty.String())
	}
}
