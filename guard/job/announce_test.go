package job_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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

func TestAScheduleCountsFromItsFirstReplicaEvenIfALaterOneRecordsIt(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(cronIn(t, "0 1 * * *", "UTC"), takes(2*time.Hour))
		f.at("1h30m")
		twice := cronIn(t, "0 1,2 * * *", "UTC")
		first := f.run(twice, succeed)
		f.at("2h30m")
		first.cut.Store(true)
		f.run(twice, succeed)
		f.at("3h10m")
		first.cut.Store(false)
		f.at("3h20m")
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 missed 1"}, f.history())
	})
}
