package job_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

// errStep is the error of a job that does not wrap what went wrong.
var errStep = errors.New("the step did not finish")

// process returns the Guard of another process, which the test may stop.
func (f *fleet) process() *guard.Guard {
	g, err := guard.New(f.store)
	require.NoError(f.t, err)
	f.t.Cleanup(func() { assert.NoError(f.t, g.Close(context.Background())) })
	return g
}

// takeAway ends the lease of the name's holder, as holdfast unlock does.
func (f *fleet) takeAway(name string) {
	inspector, _ := guard.As[guard.Inspector](f.store)
	holders, _, err := inspector.Inspect(f.t.Context(), name)
	require.NoError(f.t, err)
	require.Len(f.t, holders, 1)
	require.NoError(f.t, inspector.Break(f.t.Context(), name, holders[0].Token))
}

func forAMinute(ctx context.Context) error { return takes(time.Minute)(ctx, time.Time{}) }

// Only a later call that succeeds clears the memory of a loss. Whoever loses a lock usually finds it held at the next try.
func TestRunIsRepeatedIfALockInsideItIsLostAndThenHeld(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		account := f.process().Name("account").Wait(time.Second)
		f.run(hourly, func(ctx context.Context, _ time.Time) error {
			err := guard.Do(ctx, account, forAMinute)
			if errors.Is(err, guard.ErrLost) {
				err = guard.Do(ctx, account, forAMinute)
			}
			return err
		})
		f.at("1h1s")
		f.takeAway("account")
		_, err := f.store.Acquire(t.Context(), guard.Request{Name: "account", Owner: "rivalrivalrivalrival22", TTL: 20 * time.Second})
		require.NoError(t, err)
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
	})
}

// The MaxHold is neither the run's own nor that of a call inside it. For the run, its context has ended.
func TestRunIsRepeatedIfTheMaxHoldOfALockAroundItEndsIt(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		g := f.process()
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Minute)
		defer cancel()
		_ = guard.Lead(ctx, g.With(guard.MaxHold(61*time.Minute)).Name("leader"), func(ctx context.Context) error {
			return job.Run(ctx, g.Name("report"), hourly, takes(2*time.Minute))
		})
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
	})
}

// These calls are refused before they reach Do.
func TestRunIsRepeatedIfAnyCallInsideItMeetsAClosedGuard(t *testing.T) {
	for name, call := range map[string]func(context.Context, *guard.Guard) error{
		"RunNow": func(ctx context.Context, g *guard.Guard) error { return job.RunNow(ctx, g.Name("step"), succeed) },
		"RunDue": func(ctx context.Context, g *guard.Guard) error {
			_, err := job.RunDue(ctx, g.Name("step"), hourly, succeed)
			return err
		},
		"Track": func(ctx context.Context, g *guard.Guard) error {
			_, done, err := g.Track(ctx)
			if err == nil {
				done()
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				g := f.process()
				go func() {
					_ = job.Run(t.Context(), g.Name("report"), hourly, func(ctx context.Context, _ time.Time) error {
						time.Sleep(time.Minute)
						assert.ErrorIs(t, call(ctx, g), guard.ErrClosed)
						return errStep
					})
				}()
				f.at("1h1s")
				require.NoError(t, g.Close(t.Context()))
				f.run(hourly, succeed)
				f.at("1h30m")
				assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
			})
		})
	}
}

// RunDue takes the lock again to record its outcome, and that success must not hide the loss.
func TestRunIsRepeatedIfRunDueInsideItLosesItsLock(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		step := f.process().Name("step")
		f.run(hourly, func(ctx context.Context, _ time.Time) error {
			if _, err := job.RunDue(ctx, step, hourly, takes(time.Minute)); err != nil {
				assert.ErrorIs(t, err, guard.ErrLost)
				return errStep
			}
			return nil
		})
		f.at("1h1s")
		f.takeAway("step")
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
	})
}

func TestRunIsRepeatedIfShutdownCancelsTrackedWorkInsideIt(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		second := f.process()
		f.run(hourly, func(ctx context.Context, _ time.Time) error {
			ctx, done, err := second.Track(ctx)
			if err != nil {
				return err
			}
			defer done()
			return forAMinute(ctx)
		})
		f.at("1h1s")
		drain, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = second.Shutdown(drain)
		f.at("1h3s")
		assert.Equal(t, []string{"01:00 dead 1"}, f.history())
	})
}

func TestDeployDoesNotUseUpTheElapsedLimitOfRetry(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		policy := job.Retry(retry.Constant(time.Minute).Elapsed(5 * time.Minute))
		old := f.run(hourly, takes(10*time.Minute), policy)
		f.at("1h6m")
		old.stop()
		failures := 0
		f.run(hourly, func(context.Context, time.Time) error {
			if failures++; failures == 1 {
				return errStep
			}
			return nil
		}, policy)
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 failed 2", "01:00 succeeded 3"}, f.history())
	})
}

// Nil always means success. The store answers, and the lease has 10 s left when the function returns.
func TestRunThatFinishesAfterShutdownHasReturnedIsNotRepeated(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		g := f.process()
		go func() {
			_ = job.Run(t.Context(), g.Name("report"), hourly, func(context.Context, time.Time) error {
				time.Sleep(20 * time.Second)
				return nil
			})
		}()
		f.at("1h1s")
		f.run(hourly, succeed)
		drain, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Error(t, g.Shutdown(drain))
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
	})
}

// The store renews leases but saves nothing. RunDue promises to wait 30 s for a store, and it keeps other replicas out meanwhile.
func TestRunDueReturnsIfItsStartCannotBeSaved(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member()
		m.noSave.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		ran, err := job.RunDue(ctx, m.name, hourly, succeed)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.False(t, ran)
		assert.Less(t, time.Since(f.start), 5*time.Minute)
	})
}

func TestInTrackedWorkShutdownEndsRunButNotTheWaitOfRunDue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		g := f.process()
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		defer done()
		f.at("59m55s")
		time.AfterFunc(time.Second, func() { assert.NoError(t, g.Shutdown(context.Background())) })
		require.ErrorIs(t, job.Run(ctx, g.Name("other"), hourly, succeed), guard.ErrClosed)
		_, err = job.RunDue(t.Context(), g.Name("report"), hourly, succeed)
		require.ErrorIs(t, err, guard.ErrClosed)
		require.Less(t, time.Since(f.start), time.Hour)
		ran, err := job.RunDue(ctx, g.Name("report"), hourly, succeed)
		require.NoError(t, err)
		assert.True(t, ran)
	})
}
