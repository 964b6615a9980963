package timing_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// medianRoundTrips returns the usual round trips of f. A call that has to open a connection takes more.
func medianRoundTrips(t *testing.T, meter *link.Meter, f func()) int {
	t.Helper()
	trips := make([]int, 25)
	for i := range trips {
		trips[i] = meter.RoundTrips(f)
	}
	t.Logf("round trips: %v", trips)
	slices.Sort(trips)
	return trips[len(trips)/2]
}

func TestRoundTripsOfAllWithAHundredNames(t *testing.T) {
	meter := link.StartMeter(t, redistest.Start(t).Addr(), 20*time.Millisecond)
	locks := newGuard(t, redistest.ClientAt(t, meter.Addr()))
	names := make([]guard.Name, 100)
	for i := range names {
		names[i] = locks.Name(strconv.Itoa(i))
	}
	assert.LessOrEqual(t, medianRoundTrips(t, meter, func() { require.NoError(t, guard.All(t.Context(), names, nothing)) }), 7)
}

func TestRoundTripsOfAListOfAThousandJobs(t *testing.T) {
	server := redistest.Start(t)
	locks := newGuard(t, server.Client(t))
	spread(1000, 16, func(i int) {
		_, err := job.RunDue(t.Context(), locks.Name(strconv.Itoa(i)), job.Every(time.Hour),
			func(context.Context, time.Time) error { return nil }, job.CatchUp(2*time.Hour))
		assert.NoError(t, err)
	})
	meter := link.StartMeter(t, server.Addr(), 20*time.Millisecond)
	store, err := redisstore.New(redistest.ClientAt(t, meter.Addr()))
	require.NoError(t, err)
	assert.LessOrEqual(t, medianRoundTrips(t, meter, func() {
		jobs, err := job.List(t.Context(), store)
		require.NoError(t, err)
		require.Len(t, jobs, 1000)
	}), 15)
}
