package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// These tests show the differences from other libraries that docs/moving.md lists.

func TestALockThatIsNeverReleasedExpiresOnlyWithMaxHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		defer locks.Close(t.Context())

		ctx, cancel := context.WithCancel(t.Context())
		unlimited, limited := locks.Name("unlimited"), locks.With(guard.MaxHold(time.Minute)).Name("limited")
		for _, name := range []guard.Name{unlimited, limited} {
			forgotten, err := guard.Acquire(ctx, name)
			require.NoError(t, err)
			defer forgotten.Release()
		}
		cancel()

		const defaultTTL = 30 * time.Second
		time.Sleep(time.Minute + defaultTTL)
		next, err := guard.Acquire(t.Context(), limited.Wait(0))
		require.NoError(t, err)
		require.NoError(t, next.Release())

		time.Sleep(time.Hour)
		_, err = guard.Acquire(t.Context(), unlimited.Wait(0))
		assert.ErrorIs(t, err, guard.ErrHeld)
	})
}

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
