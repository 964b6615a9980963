package job_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

func failing(context.Context, time.Time) error { return assert.AnError }

// backUp returns a function that fails over to the record as it is now.
func backUp(f *fleet, restart func()) func() {
	old, err := guard.LoadSaved(f.t.Context(), f.member().name)
	require.NoError(f.t, err)
	return func() {
		restart()
		f.plant(old.Value)
	}
}

func TestAnOlderRecordDoesNotResetTheRetryLimit(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, failing, job.Retry(retry.Constant(10*time.Minute).Attempts(2)))
		f.at("1h1m")
		failover := backUp(f, restart)
		f.at("1h11m")
		require.Equal(t, []string{"01:00 failed 1", "01:00 failed 2"}, f.history())
		failover()
		f.at("1h50m")
		assert.Len(t, f.called(), 2, "%q", f.history())
	})
}

func TestAnOlderRecordDoesNotResetMaxInterruptions(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, takes(20*time.Minute), job.MaxInterruptions(2))
		f.at("1h1m")
		failover := backUp(f, restart)
		for range 5 {
			failover()
			time.Sleep(2 * time.Minute)
		}
		assert.Len(t, f.called(), 2, "%q", f.history())
	})
}

func TestAnOlderRecordDoesNotUndoTheOutcomeOfItsRun(t *testing.T) {
	for want, result := range map[string]error{"succeeded": nil, "failed": assert.AnError} {
		t.Run(want, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				f.run(hourly, func(context.Context, time.Time) error {
					time.Sleep(time.Minute)
					return result
				})
				f.at("1h30s")
				failover := backUp(f, restart)
				f.at("1h2m")
				failover()
				f.at("1h30m")
				assert.Equal(t, []string{"01:00 " + want + " 1"}, f.history())
				assert.Len(t, f.called(), 1)
			})
		})
	}
}

func TestAFailedRepeatAfterALossKeepsThePendingRetry(t *testing.T) {
	for _, name := range []string{"kept", "lost"} {
		t.Run(name, func(t *testing.T) {
			inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
				again := job.Retry(retry.Constant(20 * time.Minute).Attempts(2))
				f.run(hourly, failing, again)
				f.at("1h6m")
				if name == "lost" {
					restart()
				}
				n := f.run(hourly, failing, again).name // A new replica starts the record.
				require.ErrorIs(t, job.Repeat(t.Context(), n, f.start.Add(time.Hour), failing), assert.AnError)
				f.at("1h50m")
				assert.Len(t, f.called(), 2, "%q", f.history())
			})
		})
	}
}

func TestAStandbysGuessDoesNotHideAKnownFailure(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, func(context.Context, time.Time) error {
			time.Sleep(time.Minute)
			return assert.AnError
		}, job.AtMostOnce())
		f.at("1h")
		standby := f.run(hourly, succeed, job.AtMostOnce())
		standby.cut.Store(true)
		f.at("1h2m")
		restart()
		standby.cut.Store(false)
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 failed 1"}, f.history())
	})
}
