package guard_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestShutdownMentionsNoLockForWorkThatHasNone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		defer done()
		require.EqualError(t, shutdownWithin(t, g, time.Second),
			`guard: shutdown: context deadline exceeded: cancelled the work under ["{tracked work}"]; ["{tracked work}"] have not returned`)
		require.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
		require.EqualError(t, context.Cause(ctx), "guard: a shutdown ran out of time and cancelled the work")
	})
}

// callDuringOutage makes calls for different names that the store does not answer, and then ends the outage.
func callDuringOutage(t *testing.T, g *guard.Guard, store *faults, calls int) {
	store.mode.Store(frozen)
	defer store.mode.Store(passes)
	var all sync.WaitGroup
	for i := range calls {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, guard.Do(ctx, g.Name("order", strconv.Itoa(i)), nothing), context.DeadlineExceeded)
		})
		time.Sleep(time.Millisecond)
	}
	all.Wait()
}

// A Guard repeats 10,000 releases and drops the others. It used to report their names for the rest of its life.
func TestShutdownReportsAnOutageOnlyWhileItsNamesMayBeTaken(t *testing.T) {
	tier.SlowUnderRace(t)
	for _, tc := range []struct {
		calls int
		after time.Duration
		want  error
	}{
		{calls: 9000, after: time.Second},
		{calls: 11_000, after: 15 * time.Minute, want: guard.ErrUnavailable},
		{calls: 11_000, after: 15*time.Minute + 30*time.Second}, // The default TTL has passed too.
	} {
		t.Run(fmt.Sprint(tc.after, " after ", tc.calls, " calls"), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				g := newGuard(t, store)
				callDuringOutage(t, g, store, tc.calls)
				time.Sleep(tc.after)
				assert.ErrorIs(t, g.Shutdown(t.Context()), tc.want)
			})
		})
	}
}

// The store counts a lease's TTL from the arrival of its request, which the network may delay by 15 minutes.
func TestARepeatedCloseListsANameWhileALateRequestMayHoldIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var delayed guard.Request
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			delayed = r
			store.mode.Store(frozen)
			return guard.Lease{}, hang(ctx)
		}
		g := newGuard(t, store, guard.TTL(time.Hour), guard.Wait(time.Second))
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrUnavailable)
		require.ErrorIs(t, g.Close(t.Context()), guard.ErrUnavailable)

		time.Sleep(14 * time.Minute)
		_, err := store.Store.Acquire(t.Context(), delayed)
		require.NoError(t, err)
		time.Sleep(59 * time.Minute)
		require.False(t, free(t, store.Store, "a"))
		require.ErrorIs(t, g.Close(t.Context()), guard.ErrUnavailable)

		time.Sleep(2 * time.Minute)
		require.True(t, free(t, store.Store, "a"))
		require.NoError(t, g.Close(t.Context()))
	})
}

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
