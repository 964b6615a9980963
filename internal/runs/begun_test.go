package runs_test

import (
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestBegunKeepsTheLastEightDueTimesOfAJob(t *testing.T) {
	var begun runs.Begun
	var all []time.Time
	for i := range int64(9) {
		all = append(all, time.Unix(i, 0))
		begun.Add("report", all[i])
	}
	assert.Equal(t, all[1:], begun.Starts("report").Dues)
}

func TestBegunDoesNotGrowWithTenTimesAsManyJobs(t *testing.T) {
	var begun runs.Begun
	fill := func(from, to int) (liveBytes float64) {
		for job := from; job < to; job++ {
			for due := range int64(10) {
				begun.Add("tenant/"+strconv.Itoa(job), time.Unix(due, 0))
			}
		}
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	empty := fill(0, 0)
	full := fill(0, 10_000) - empty
	later := fill(10_000, 100_000) - empty
	t.Logf("%.1f MB with 10,000 jobs, and %.1f MB after 100,000", full/1e6, later/1e6)
	assert.Less(t, full, 5e6)
	assert.Less(t, later, 1.25*full)
	require.Len(t, begun.Starts("tenant/90000").Dues, 8)
	require.Empty(t, begun.Starts("tenant/89999").Dues)
}
