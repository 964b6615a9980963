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

func TestTheErrorOfTheJobDecidesAboutRetryAfterAnInnerMaxHold(t *testing.T) {
	for name, tc := range map[string]struct {
		result func(ofLock error) error
		runs   int
	}{
		"its own error":    {func(error) error { return errStep }, 3},
		"a permanent one":  {func(error) error { return retry.Permanent(errStep) }, 1},
		"that of the lock": {func(ofLock error) error { return ofLock }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				account := f.process().With(guard.MaxHold(time.Second)).Name("account")
				f.run(hourly, func(ctx context.Context, _ time.Time) error {
					return tc.result(guard.Do(ctx, account, forAMinute))
				}, job.Retry(retry.Constant(time.Minute).Attempts(3)))
				f.at("1h30m")
				assert.Len(t, f.called(), tc.runs)
				assert.Len(t, f.reported(guard.JobFailed), tc.runs)
			})
		})
	}
}

func TestRetryTakesOverAfterALostInnerLockIfTheJobReturnsItsOwnError(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		account := f.process().Name("account")
		f.run(hourly, func(ctx context.Context, _ time.Time) error {
			if guard.Do(ctx, account, forAMinute) != nil {
				return errStep
			}
			return nil
		}, job.MaxInterruptions(1), job.Retry(retry.Constant(time.Minute)))
		f.at("1h1s")
		f.takeAway("account")
		f.at("1h30m")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2"}, f.history())
	})
}

func TestARunDueWithNothingToDoClearsTheOutageOfAnEarlierOne(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.member()
		ctx, done, err := m.locks.Track(t.Context())
		require.NoError(t, err)
		defer done()
		f.at("30m")
		m.cut.Store(true)
		_, err = job.RunDue(ctx, m.name, hourly, succeed)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		m.cut.Store(false)
		ran, err := job.RunDue(ctx, m.name, hourly, succeed)
		require.NoError(t, err)
		require.False(t, ran)
		assert.NoError(t, guard.Cause(ctx))
	})
}
