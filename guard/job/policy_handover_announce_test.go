package job_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestAScheduleThatIsDeployedDuringARepeatCountsFromThen(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		old := f.run(cronIn(t, "0 1 * * *", "UTC"), takes(3*time.Hour))
		f.at("1h30m")
		old.stop()
		twice := cronIn(t, "0 1,2 * * *", "UTC")
		first := f.run(twice, takes(3*time.Hour))
		f.at("2h30m")
		first.stop()
		f.run(twice, succeed)
		f.at("3h")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 dead 2", "01:00 succeeded 3", "02:00 succeeded 1"}, f.history())
	})
}

func TestADueTimeThatOncePerReplacesIsNotMissed(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("58m")
		_, err := guard.OncePer(t.Context(), f.member().name, time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		f.run(hourly, succeed)
		f.at("2h30m")
		assert.Equal(t, []string{"00:00 succeeded 0", "01:00 replaced 1", "02:00 succeeded 1"}, f.history())
		assert.Empty(t, f.reported(guard.JobMissed))
	})
}

// Two replicas of a new job start around a due time, and the later one gets the lock first.
func TestANewJobHasNoUnknownDueTimeWithoutALostRecord(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m59.9s")
		slow := f.member()
		slow.delay.Store(int64(300 * time.Millisecond))
		f.runOn(slow, hourly, succeed)
		f.at("1h0m0.1s")
		f.run(hourly, succeed)
		f.at("1h30m")
		assert.NotContains(t, f.history(), "01:00 unknown 1")
	})
}
