package cas_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// An errgroup cancels its context with the first error, which may be a refusal.
func TestACauseThatIsARefusalIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause, r := &guard.HeldError{}, request("x")
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		r.Queue = true
		_, err := open(t, link{server: newServer()}).Acquire(ctx, r)
		require.ErrorIs(t, err, cause)
		assert.Nil(t, cause.Wake)
	})
}

// A rival's write comes before each of the waiter's, and applies no notes.
func TestAWaitThatEndsDuringLostRacesIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		acquire(t, s.client(t, 0), request("x"))
		outrun := func() { s.touch("x") }
		name := lockOn(t, open(t, posting{link{server: s, trip: 2 * time.Millisecond, beforeWrite: outrun}}))
		first := make(chan error, 1)
		go func() { first <- guard.Do(t.Context(), name.Wait(time.Second), nothing) }()
		time.Sleep(100 * time.Millisecond)
		require.ErrorIs(t, guard.Do(t.Context(), name.Wait(20*time.Millisecond), nothing), guard.ErrHeld)
		require.ErrorIs(t, <-first, guard.ErrHeld)
	})
}

// The server answers every request in time, and a rival comes and goes between each read and its write.
func TestAWaitOnKubernetesThatRivalsOutrunIsNoOutage(t *testing.T) {
	onKubernetes(t, func(f fleet) {
		const trip = 20 * time.Millisecond
		near, far := f.start(0), f.start(trip)
		require.NoError(f, guard.Do(f.Context(), far.Name("x"), nothing))
		ctx, stop := context.WithCancel(f.Context())
		var rival sync.WaitGroup
		rival.Go(func() {
			for pause(ctx, trip-time.Millisecond) == nil {
				_, _ = guard.Try(ctx, near.Name("x"), nothing)
			}
		})
		for _, wait := range []time.Duration{5 * trip, 40 * trip, 11 * time.Second} {
			assert.NotErrorIs(f, guard.Do(f.Context(), far.Name("x").Wait(wait), nothing), guard.ErrUnavailable)
		}
		stop()
		rival.Wait()
	})
}
