package job_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

// runDue is one call by a new process.
func (f *fleet) runDue(s job.Schedule, fn work, opts ...job.Option) (bool, error) {
	return job.RunDue(f.t.Context(), f.member().name, s, f.noting(fn), opts...)
}

// failOnce makes the hourly job fail at 01:00.
func (f *fleet) failOnce(opts ...job.Option) {
	f.at("1h")
	_, err := f.runDue(hourly, fail, opts...)
	require.ErrorIs(f.t, err, io.EOF)
}

func TestAFailedDueTimeStaysAFailureForEachCaller(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *fleet){
		"it has failed":           func(_ *testing.T, f *fleet) { f.failOnce() },
		"its retries have failed": func(_ *testing.T, f *fleet) { f.failOnce(job.Retry(retry.Constant(time.Second).Attempts(3))) },
		"its retry would come after the next due time": func(_ *testing.T, f *fleet) {
			f.failOnce(job.Retry(retry.Constant(2 * time.Hour)))
		},
		"it has failed under Run": func(_ *testing.T, f *fleet) {
			m := f.run(hourly, fail)
			f.at("1h")
			m.stop()
		},
		"it was interrupted for the last time": func(t *testing.T, f *fleet) {
			f.at("1h")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := job.RunDue(ctx, f.member().name, hourly, takes(time.Hour), job.MaxInterruptions(1))
			require.ErrorIs(t, err, context.DeadlineExceeded)
		},
		"its repeat has failed": func(t *testing.T, f *fleet) {
			f.failOnce()
			require.Error(t, job.Repeat(t.Context(), f.member().name, time.Time{}, fail))
		},
		"it was only paused for a while": func(t *testing.T, f *fleet) {
			f.failOnce()
			require.NoError(t, job.Pause(t.Context(), f.member().name))
			require.NoError(t, job.Resume(t.Context(), f.member().name))
		},
		"it has failed under the schedule before": func(t *testing.T, f *fleet) {
			f.at("1h2m")
			_, err := f.runDue(cronIn(t, "2 * * * *", "UTC"), fail)
			require.ErrorIs(t, err, io.EOF)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				before(t, f)
				for _, at := range []string{"1h5m", "1h55m"} {
					f.at(at)
					ran, err := f.runDue(hourly, succeed)
					assert.False(t, ran, at)
					require.ErrorIs(t, err, job.ErrNotSucceeded, at)
					assert.ErrorContains(t, err, f.status().Last().Error)
				}
				f.at("2h")
				ran, err := f.runDue(hourly, succeed)
				require.NoError(t, err)
				assert.True(t, ran)
			})
		})
	}
}

func TestRunDueReturnsNilForAJobThatNeedsNoAttention(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *fleet){
		"it is new": func(*testing.T, *fleet) {},
		"another replica is running it": func(_ *testing.T, f *fleet) {
			f.run(hourly, takes(30*time.Minute))
		},
		"its failure was repeated": func(t *testing.T, f *fleet) {
			f.failOnce()
			require.NoError(t, job.Repeat(t.Context(), f.member().name, time.Time{}, succeed))
		},
		"it was run by hand after its failure": func(t *testing.T, f *fleet) {
			f.failOnce()
			require.NoError(t, job.RunNow(t.Context(), f.member().name, succeed))
		},
		"it was paused after its failure": func(t *testing.T, f *fleet) {
			f.failOnce()
			require.NoError(t, job.Pause(t.Context(), f.member().name))
		},
		"it is new, and OncePer has failed under its name": func(t *testing.T, f *fleet) {
			f.at("1h2m")
			_, err := guard.OncePer(t.Context(), f.member().name, time.Hour, func(context.Context) error { return io.EOF })
			require.ErrorIs(t, err, io.EOF)
		},
		"only an extra run has failed": func(t *testing.T, f *fleet) {
			f.run(hourly, succeed)
			f.at("1h1m")
			require.Error(t, job.RunNow(t.Context(), f.member().name, fail))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				before(t, f)
				f.at("1h5m")
				ran, err := f.runDue(hourly, succeed)
				require.NoError(t, err)
				assert.False(t, ran)
				assert.Less(t, time.Since(f.start), time.Hour+6*time.Minute)
			})
		})
	}
}
