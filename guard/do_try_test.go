package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestTryNeverWaits(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		rival(t, store, "a", time.Hour)
		ran, err := guard.Try(t.Context(), g.Name("a"), nothing)
		assert.False(t, ran)
		require.NoError(t, err)
		ran, err = guard.Try(t.Context(), g.Name("b"), func(ctx context.Context) error {
			ran, err := guard.Try(t.Context(), g.Name("b"), nothing) // another flow of this process
			assert.False(t, ran)
			assert.NoError(t, err)
			return errWork
		})
		assert.True(t, ran)
		assert.Equal(t, errWork, err)
	})
}

func TestTryGivesAServiceThatDoesNotAnswerOneSecond(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, _ guard.Request) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		g := newGuard(t, store)
		start := time.Now()
		done := make(chan struct{})
		go func() { // the second one waits for the first one's verdict
			defer close(done)
			ran, err := guard.Try(t.Context(), g.Name("a"), nothing)
			assert.False(t, ran)
			assert.ErrorIs(t, err, guard.ErrUnavailable)
		}()
		ran, err := guard.Try(t.Context(), g.Name("a"), nothing)
		assert.False(t, ran)
		assert.Equal(t, time.Second, time.Since(start))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.NotErrorIs(t, err, guard.ErrHeld)
		require.NotErrorIs(t, err, context.DeadlineExceeded, "it is not the caller's deadline")
		<-done
		require.NoError(t, g.Close(t.Context()))
	})
}

// This is one of the differences from other libraries that docs/moving.md lists.
func TestTryInsideItsOwnLockIsAnErrorAndNoSkip(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	defer locks.Close(t.Context())

	name := locks.Name("import")
	err = guard.Do(t.Context(), name, func(ctx context.Context) error {
		_, err := guard.Try(ctx, name, func(context.Context) error { return nil })
		return err
	})
	assert.ErrorIs(t, err, guard.ErrNested)
}
