package cas_test

import (
	"context"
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
