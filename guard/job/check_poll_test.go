package job_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// A standby must not sleep until the next due time, at which the one that waits would be missed.
func TestAStandbyRunsTheDueTimeThatWaitedForADrainingReplica(t *testing.T) {
	tier.SlowUnderRace(t)
	minutely := job.Every(time.Minute)
	for name, before := range map[string]job.Schedule{"same schedule": minutely, "changed schedule": cronIn(t, "1 * * * *", "UTC")} {
		t.Run(name, func(t *testing.T) {
			for length := 61 * time.Second; length < 2*time.Minute; length += time.Second {
				inFleet(t, func(t *testing.T, f *fleet) {
					f.at("30s")
					old, done := f.member(), make(chan error)
					go func() { done <- job.Run(t.Context(), old.name, before, f.noting(takes(length))) }()
					f.at("1m10s")
					f.run(minutely, succeed)
					require.NoError(t, old.locks.Shutdown(t.Context()))
					require.ErrorIs(t, <-done, guard.ErrClosed)
					f.at("3m30s")
					assert.Equal(t, []string{"00:01", "00:02", "00:03"}, f.called(), "after a run of %v", length)
				})
			}
		})
	}
}

func TestRunDueRunsTheDueTimeThatWaitedForAManualRun(t *testing.T) {
	minutely := job.Every(time.Minute)
	for length := 31 * time.Second; length < 90*time.Second; length += time.Second {
		inFleet(t, func(t *testing.T, f *fleet) {
			runDue := func() {
				_, err := job.RunDue(t.Context(), f.member().name, minutely, f.noting(succeed))
				require.NoError(t, err)
			}
			runDue()
			f.at("30s")
			operator, done := f.member(), make(chan error)
			go func() { done <- job.RunNow(t.Context(), operator.name, takes(length)) }()
			f.at("1m")
			runDue()
			require.NoError(t, <-done)
			assert.Equal(t, []string{"00:00", "00:01"}, f.called(), "after a run of %v", length)
		})
	}
}
