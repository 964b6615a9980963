package etcdstore

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// history is a cluster in which each sweep is a revision.
type history struct {
	written []time.Time // by revision
	record  []storedMark
}

func (h *history) sweep(own timeline, record []storedMark) timeline {
	h.written = append(h.written, time.Now())
	own = mergeTimelines(int64(len(h.written)-1), own, loadTimeline(record))
	h.record = own.stored()
	return own
}

func TestNoTimelineOverstatesAnAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		var h history
		var records [][]storedMark
		processes := make([]timeline, 4)
		for range 500 {
			time.Sleep(time.Duration(random.Int64N(int64(time.Millisecond) << random.IntN(28))))
			records = append(records, h.record)
			record, i := h.record, random.IntN(len(processes))
			switch random.IntN(10) {
			case 0: // The process restarts.
				processes[i] = nil
			case 1: // A delayed write has brought an old record back.
				record = records[random.IntN(len(records))]
			}
			processes[i] = h.sweep(processes[i], record)
			for revision, written := range h.written {
				require.LessOrEqual(t, processes[i].minAge(int64(revision)), time.Since(written))
			}
		}
	})
}

func TestAgesOutliveDailyDeploysAndTheRecordStaysSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h history
		var process timeline
		for range 365 {
			process = h.sweep(nil, h.record)
			for range 24 {
				time.Sleep(time.Hour)
				process = h.sweep(process, h.record)
			}
		}
		for revision, written := range h.written {
			require.GreaterOrEqual(t, process.minAge(int64(revision)), time.Since(written)*2/3-time.Hour)
		}
		assert.Less(t, len(h.record), 100)
	})
}

func TestATimelineFromBeforeARestoreProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := loadTimeline([]storedMark{{Revision: 10, Age: 7200}, {Revision: 1000, Age: 3600}})
		assert.Equal(t, 2*time.Hour, mergeTimelines(1000, before).minAge(5))
		assert.Zero(t, mergeTimelines(999, before).minAge(5))
	})
}
