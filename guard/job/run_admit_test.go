package job_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestManyJobsTakeTurnsToAskButRunTogether(t *testing.T) {
	for _, delay := range []time.Duration{100 * time.Millisecond, 900 * time.Millisecond} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.at("59m")
			for range 520 {
				f.store = memstore.New()
				f.run(hourly, takes(time.Minute)).delay.Store(int64(delay))
			}
			f.at((time.Hour + delay).String())
			assert.Len(t, f.called(), 512)
			// A permit is free once its run begins, and after half a second at the latest.
			time.Sleep(min(delay, 500*time.Millisecond) + 10*time.Millisecond)
			assert.Len(t, f.called(), 520)
		})
	}
}

func TestAPostponedLookLosesNoRun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m")
		var members []*member
		for range 600 {
			f.store = memstore.New()
			members = append(members, f.run(hourly, succeed))
		}
		f.at("59m30s")
		for i, m := range members {
			if i%10 == 0 { // The record changes, but the due time is not taken.
				assert.NoError(t, job.RunNow(t.Context(), m.name, succeed))
			}
			m.delay.Store(int64(100 * time.Millisecond))
		}
		f.at("1h2s")
		assert.Len(t, f.called(), 600)
	})
}
