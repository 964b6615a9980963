package job_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

// The simulated year in internal/lab/model/jobyear has found these faults.

// A replica made up the newest due time of its own schedule, and recorded a newer one of the
// previous deploy as missed.
func TestRollbackAfterDowntimeMakesUpTheNewestDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("1h")
		f.run(cronIn(t, "0 2 * * *", "UTC"), succeed).stop()
		f.run(cronIn(t, "0 16 * * *", "UTC"), succeed).stop()
		f.at("17h")
		f.run(cronIn(t, "0 2 * * *", "UTC"), succeed)
		assert.Equal(t, []string{"02:00 missed 1", "16:00 succeeded 1"}, f.history())
	})
}

// 02:00 was replaced by 02:30, and after the rollback 02:30 was replaced by 03:00, so neither ran.
func TestADueTimeThatStandsForAnotherIsNotReplacedInTurn(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("50m")
		m := f.run(cronIn(t, "0 * * * *", "UTC"), succeed)
		f.at("1h50m")
		m.stop()
		m = f.run(cronIn(t, "30 * * * *", "UTC"), succeed)
		f.at("2h10m")
		m.stop()
		f.run(cronIn(t, "0 * * * *", "UTC"), succeed)
		f.at("3h10m")
		assert.Equal(t, []string{"01:00", "02:30", "03:00"}, f.called())
	})
}

// The record still said that Run serves the schedule, so Status expected a replica to retire the other.
func TestRollbackToCallersOfRunDueIsNoAlarm(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		early, late := cronIn(t, "30 8 * * *", "UTC"), cronIn(t, "0 9 * * *", "UTC")
		m := f.run(early, succeed)
		f.at("8h40m")
		m.stop()
		for _, s := range []job.Schedule{late, early} {
			_, err := job.RunDue(t.Context(), f.member().name, s, succeed)
			require.NoError(t, err)
		}
		f.at("20h")
		assert.Equal(t, job.Succeeded, f.status().State)
	})
}

// The repeat put the new schedule into the record, so the next call took it for one that takes turns with
// the old one. The due times of the downtime were then recorded as replaced, which is healthy.
func TestADeployOfRunDueThatBeginsWithARepeatAccountsForTheDowntime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		ctx, stop := context.WithCancel(t.Context())
		_, err := job.RunDue(ctx, f.member().name, cronIn(t, "0 * * * *", "UTC"), func(context.Context, time.Time) error {
			stop()
			return context.Canceled
		})
		require.ErrorIs(t, err, context.Canceled)
		for _, at := range []string{"2h18m", "2h20m"} {
			f.call(at, cronIn(t, "30 * * * *", "UTC"))
		}
		assert.Equal(t, []string{"00:00 dead 1", "00:00 succeeded 2", "01:00 missed 1", "02:00 succeeded 1"}, f.history())
	})
}
