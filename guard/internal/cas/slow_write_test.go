package cas_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// slowWrite outlasts a Try, as a write does that is queued behind those of a crowd.
const slowWrite = 1500 * time.Millisecond

// requireFreeSoon lets the writes on their way arrive, and requires that they have left nothing in the way of a Try.
func (f fleet) requireFreeSoon() {
	f.table.slowDown(0)
	time.Sleep(15 * time.Second)
	ran, err := guard.Try(f.Context(), f.start(nearby).Name("x"), nothing)
	require.NoError(f, err)
	require.True(f, ran)
}

// From the second call on, each is queued behind the writes of the one before.
func TestShortCallsOnAHeldNameAreRefusedWhileWritesAreSlow(t *testing.T) {
	onTable(t, func(f fleet) {
		holder := f.start(nearby).store
		r := request("x")
		r.Label, r.TTL = "holder", time.Hour
		l := acquire(f.T, holder, r)
		f.table.slowDown(slowWrite)
		name := f.start(nearby).Name("x")
		for _, wait := range []time.Duration{50 * time.Millisecond, 0, 10 * time.Millisecond, time.Second, 0} {
			var held *guard.HeldError
			require.ErrorAs(f, guard.Do(f.Context(), name.Wait(wait), nothing), &held, wait)
			assert.Equal(f, "holder", held.Holder)
			assert.GreaterOrEqual(f, held.Waited, wait)
		}
		ctx, stop := context.WithTimeout(f.Context(), 50*time.Millisecond)
		defer stop()
		require.ErrorIs(f, guard.Do(ctx, name, nothing), guard.ErrHeld)

		f.table.slowDown(0)
		time.Sleep(15 * time.Second)
		require.NoError(f, holder.Release(f.Context(), l))
		f.requireFreeSoon()
	})
}

// The calls of a Guard share one request, whose context shows none of their limits.
func TestCallsBehindAPatientOneAreRefusedWhileItsWriteIsSlow(t *testing.T) {
	onTable(t, func(f fleet) {
		acquire(f.T, f.start(nearby).store, request("x"))
		f.table.slowDown(slowWrite)
		name := f.start(nearby).Name("x")
		var calls sync.WaitGroup
		for _, wait := range []time.Duration{10 * time.Second, 300 * time.Millisecond, 0} {
			calls.Go(func() { assert.ErrorIs(f, guard.Do(f.Context(), name.Wait(wait), nothing), guard.ErrHeld, wait) })
			time.Sleep(time.Millisecond)
		}
		calls.Wait()
	})
}

// All find the name free, and the last write is done after 1.5 s.
func TestABurstOfTriesIsRefusedOnceOneHasTheName(t *testing.T) {
	onTable(t, func(f fleet) {
		require.NoError(f, guard.Do(f.Context(), f.start(nearby).Name("x"), nothing))
		f.table.slowDown(15 * time.Millisecond)
		ran := make(chan struct{}, 100)
		f.together(100, func(p process) {
			_, err := guard.Try(f.Context(), p.Name("x"), func(ctx context.Context) error {
				ran <- struct{}{}
				return pause(ctx, 5*time.Second)
			})
			assert.NoError(f, err)
		})
		assert.Len(f, ran, 1)
		f.requireFreeSoon()
	})
}

func TestASlowWriteDoesNotMakeAFreeNameLookHeld(t *testing.T) {
	onTable(t, func(f fleet) {
		name := f.start(nearby, guard.TTL(time.Hour)).Name("x")
		require.NoError(f, guard.Do(f.Context(), name, nothing))
		f.table.slowDown(slowWrite)
		ran, err := guard.Try(f.Context(), name, nothing)
		assert.False(f, ran)
		require.ErrorIs(f, err, guard.ErrUnavailable)
		f.requireFreeSoon()
	})
}

// The first call is granted after it has left, and its process is releasing that lease.
func TestATryIsNotSkippedBecauseOfACallOfItsProcessThatHasEnded(t *testing.T) {
	onTable(t, func(f fleet) {
		name := f.start(nearby).Name("x")
		f.table.slowDown(200 * time.Millisecond)
		require.NoError(f, guard.Do(f.Context(), name, nothing))
		require.Error(f, guard.Do(f.Context(), name.Wait(100*time.Millisecond), nothing))
		time.Sleep(time.Millisecond)
		ran, err := guard.Try(f.Context(), name, nothing)
		require.NoError(f, err)
		assert.True(f, ran)
	})
}

// The claim of a reader is posted behind that of a writer. The writer has left when it is applied.
func TestAnEarlyRefusalLeavesNoLeaseBehind(t *testing.T) {
	onTable(t, func(f fleet) {
		writer, reader := f.start(nearby), f.start(2*nearby, guard.Shared(), guard.TTL(time.Hour))
		require.NoError(f, guard.Do(f.Context(), writer.Name("x"), nothing))
		f.table.slowDown(200 * time.Millisecond)
		var calls sync.WaitGroup
		calls.Go(func() { assert.NoError(f, guard.Do(f.Context(), writer.Name("x"), nothing)) })
		require.ErrorIs(f, guard.Do(f.Context(), reader.Name("x").Wait(0), nothing), guard.ErrHeld)
		calls.Wait()
		_, _ = guard.Try(f.Context(), writer.Name("x"), nothing) // It applies the claim before that expires.
		f.requireFreeSoon()
	})
}

func TestAWaiterThatIsRefusedEarlyWritesOnceAndGetsItsTurn(t *testing.T) {
	onTable(t, func(f fleet) {
		holder := f.start(nearby).store
		l := acquire(f.T, holder, request("x"))
		_, before := f.table.count()
		f.table.slowDown(slowWrite)
		name, done := f.start(nearby).Name("x"), make(chan error)
		go func() { done <- guard.Do(f.Context(), name, nothing) }()
		time.Sleep(10 * time.Second)
		_, after := f.table.count()
		assert.Equal(f, 1, after-before)

		f.table.slowDown(0)
		require.NoError(f, holder.Release(f.Context(), l))
		free := time.Now()
		require.NoError(f, <-done)
		assert.Less(f, time.Since(free), 150*time.Millisecond)
	})
}
