package job_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// logged returns a member with a guard.Log, and what that has written.
func (f *fleet) logged() (*member, *bytes.Buffer) {
	log := new(bytes.Buffer)
	return f.member(guard.Observe(guard.Log(slog.New(slog.NewTextHandler(log, nil))))), log
}

func (f *fleet) memory() *memstore.Store {
	store, _ := guard.As[*memstore.Store](f.store)
	return store
}

func TestAJobThatLosesItsLockIsLoggedAsThat(t *testing.T) {
	for name, row := range map[string]struct {
		end  func() error
		want string
	}{
		"it fails":    {func() error { return fmt.Errorf("half of the report: %w", context.Canceled) }, "half of the report"},
		"it panics":   {func() error { panic("a bug") }, `panic: a bug\\n\\nstack:.*log_test.go`},
		"it succeeds": {func() error { return nil }, `is not recorded: guard: lease on .* is over \(forced\)`},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				m, log := f.logged()
				f.runOn(m, hourly, func(ctx context.Context, _ time.Time) error {
					holder, _, _ := guard.Holder(ctx, m.name)
					assert.NoError(t, f.memory().Break(ctx, "report", holder.Token))
					<-ctx.Done()
					return row.end()
				}, job.AtMostOnce())
				f.at("1h30m")
				assert.Regexp(t, `WARN msg="job lost its lock" lock=report error=.*`+row.want, log.String())
				assert.NotContains(t, log.String(), "job blocked")
				assert.Len(t, f.reported(guard.JobBlocked), 1, "observers get the event that they know")
			})
		})
	}
}

func TestAJobWhoseLockRunsOutWhileItSavesItsOutcomeIsLoggedAsThat(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m, log := f.logged()
		f.runOn(m, hourly, func(context.Context, time.Time) error {
			m.cut.Store(true)
			return nil
		})
		f.at("1h35s")
		assert.Regexp(t, `msg="job lost its lock" lock=report error=.*store unavailable`, log.String())
		assert.NotContains(t, log.String(), "job blocked")
	})
}

func TestAJobThatKeepsItsLockIsBlockedEvenIfAJobInsideLostItsLock(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m, log := f.logged()
		other := f.member()
		inner := other.locks.Name("row")
		caller, cancel := context.WithTimeout(t.Context(), 10*time.Second) // The replica then stops trying to save.
		defer cancel()
		err := job.RunNow(caller, m.name, func(ctx context.Context, _ time.Time) error {
			m.noSave.Store(true)
			return job.RunNow(ctx, inner, func(context.Context, time.Time) error {
				other.cut.Store(true) // The inner job cannot record its outcome under a new lease either.
				return f.memory().Lose(inner)
			})
		})
		require.ErrorIs(t, err, guard.ErrLost)
		assert.Regexp(t, `msg="job blocked" lock=report error=.*lease on \\"row\\"`, log.String())
		assert.NotContains(t, log.String(), "job lost its lock")
	})
}

func TestTheErrorOfAnInterruptedRunSaysOnceThatTheGuardIsClosed(t *testing.T) {
	const waitEnded = `guard: waiting for "row" ended: guard: closed`
	for name, row := range map[string]struct {
		own  func(inner error) error
		want string
	}{
		"another closed call": {func(error) error { return guard.ErrClosed }, waitEnded},
		"with details":        {func(error) error { return fmt.Errorf("%w: 3 rows left", guard.ErrClosed) }, waitEnded + ": 3 rows left"},
		"the text alone":      {func(inner error) error { return fmt.Errorf("%s", inner.Error()) }, waitEnded},
		"an error of its own": {func(error) error { return context.Canceled }, waitEnded + ": context canceled"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				m, other := f.member(), f.member()
				taken, err := guard.Acquire(t.Context(), other.locks.Name("row"))
				require.NoError(t, err)
				defer func() { assert.NoError(t, taken.Release()) }()
				var own error
				done := make(chan error)
				go func() {
					done <- job.RunNow(t.Context(), m.name, func(ctx context.Context, _ time.Time) error {
						own = row.own(guard.Do(ctx, m.locks.Name("row"), func(context.Context) error { return nil }))
						return own
					})
				}()
				synctest.Wait()
				require.NoError(t, m.locks.Close(t.Context()))
				err = <-done
				require.EqualError(t, err, row.want)
				require.ErrorIs(t, err, own)
				require.ErrorIs(t, err, guard.ErrClosed)
				assert.Equal(t, row.want, f.status().Runs[0].Error)
			})
		})
	}
}
