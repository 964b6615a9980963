package job_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/job"
)

// sibling returns the member for another job of the same Guard.
func (m *member) sibling(number int) *member {
	return &member{name: m.locks.Name("report", strconv.Itoa(number))}
}

func TestAGuardChecksAtMost512JobsAtOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m")
		r := startRush(t, 1, 520, hourly, job.CatchUp(time.Second))
		r.slowDown(afterTrip(900 * time.Millisecond))
		f.at("1h249ms")
		assert.EqualValues(t, 16, r.store.requests.Load())
		f.at("1h499ms")
		assert.EqualValues(t, 512, r.store.requests.Load(), "after a quarter of CatchUp")
		f.at("1h500ms")
		assert.EqualValues(t, 520, r.store.requests.Load(), "after the first permits have expired")
	})
}

func TestAnyNumberOfJobsRunTogether(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m")
		m := f.member()
		for i := range 520 {
			f.runOn(m.sibling(i), hourly, takes(time.Minute))
		}
		f.at("1h")
		assert.Len(t, f.called(), 520)
	})
}

func TestAPostponedLookLosesNoRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m")
		m, operator := f.member(), f.member()
		for i := range 600 {
			f.runOn(m.sibling(i), hourly, succeed)
		}
		f.at("59m30s")
		for i := 0; i < 600; i += 10 { // The record changes, but the due time is not taken.
			assert.NoError(t, job.RunNow(t.Context(), operator.sibling(i).name, succeed))
		}
		m.delay.Store(int64(100 * time.Millisecond))
		f.at("1h2s")
		assert.Len(t, f.called(), 600)
	})
}
