package guard_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// takenAfterShutdown cancels work under n names by a Shutdown that runs out of time. It returns the names that are taken when
// Shutdown returns, which is when the process exits, and its error.
func takenAfterShutdown(t *testing.T, n int, trip time.Duration) (taken []string, _ error) {
	store := newFaults()
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		time.Sleep(trip)
		return store.Store.Acquire(ctx, r)
	}
	store.release = func(ctx context.Context, l guard.Lease) error {
		time.Sleep(trip / 2)
		defer time.Sleep(trip / 2)
		return store.Store.Release(ctx, l)
	}
	g := newGuard(t, store)
	for i := range n {
		go func() { _ = guard.Do(t.Context(), g.Name(strconv.Itoa(i)), untilDone) }()
	}
	time.Sleep(5 * time.Second)
	err := shutdownWithin(t, g, time.Second)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	for i := range n {
		if !free(t, store.Store, strconv.Itoa(i)) {
			taken = append(taken, strconv.Itoa(i))
		}
	}
	require.NoError(t, g.Close(t.Context()))
	return taken, err
}

// The work returns at once and the store answers each release, so one round trip would do.
func TestShutdownOutOfTimeReleasesADozenNamesOnASlowLink(t *testing.T) {
	bubble(t, func(t *testing.T) {
		taken, err := takenAfterShutdown(t, 12, 610*time.Millisecond)
		assert.Empty(t, taken, err)
	})
}

// The error lists ten names and counts the rest. It must include those whose releases have not reached the store.
func TestShutdownOutOfTimeCountsEveryNameThatStaysTaken(t *testing.T) {
	bubble(t, func(t *testing.T) {
		taken, err := takenAfterShutdown(t, 1000, 610*time.Millisecond)
		require.Greater(t, len(taken), 10)
		assert.ErrorContains(t, err, "and "+strconv.Itoa(len(taken)-10)+" more are not released yet")
	})
}
