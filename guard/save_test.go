package guard_test

import (
	"context"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func saveUnderLock(t *testing.T, n guard.Name, v int) error {
	return guard.Do(t.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, v) })
}

func savedInt(t *testing.T, n guard.Name) int {
	t.Helper()
	v, ok, err := guard.Load[int](t.Context(), n)
	require.NoError(t, err)
	require.True(t, ok)
	return v
}

func TestARefusedSaveLeavesTheOldValue(t *testing.T) {
	store := memstore.New()
	g := newGuard(t, store)
	n := g.Name("x")
	require.NoError(t, saveUnderLock(t, n, 1))
	assert.ErrorIs(t, guard.Save(t.Context(), n, time.Hour, 2), guard.ErrInvalid)
	assert.ErrorIs(t, guard.Delete(t.Context(), n), guard.ErrInvalid)
	assert.ErrorIs(t, saveUnderLock(t, g.With(guard.Shared()).Name("x"), 2), guard.ErrInvalid)
	l, err := guard.Acquire(t.Context(), n)
	require.NoError(t, err)
	ctx := context.WithoutCancel(l.Context())
	for _, bad := range []any{strings.Repeat("x", 64<<10), math.NaN(), "\xff"} {
		assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, bad), guard.ErrInvalid)
	}
	for _, keep := range []time.Duration{0, 11 * 365 * 24 * time.Hour} {
		assert.ErrorIs(t, guard.Save(ctx, n, keep, 2), guard.ErrInvalid)
	}
	unlock(t, store, "x")
	assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, 2), guard.ErrLost)
	assert.ErrorIs(t, context.Cause(l.Context()), guard.ErrLost, "the work ends as well")
	l.Release()
	assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, 2), guard.ErrLost)
	assert.Equal(t, 1, savedInt(t, n))
	_, _, err = guard.Load[string](t.Context(), n)
	assert.ErrorIs(t, err, guard.ErrInvalid)
}

func TestALeaseWithAnUnconfirmedSaveIsNotPassedOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		// The write is the third request, after the acquisition and the read that rules out a record.
		n := newGuard(t, &unlucky{Store: memstore.New(), mishap: mishap{cancels: true, late: time.Second}, nth: 3, cancel: cancel}).Name("x")
		var first sync.WaitGroup
		first.Go(func() { guard.Do(ctx, n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, 1) }) })
		synctest.Wait()
		assert.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
			time.Sleep(2 * time.Second)
			_, ok, err := guard.Load[int](ctx, n)
			assert.False(t, ok, "the late request was accepted under the next call")
			return err
		}))
		first.Wait()
	})
}

func TestAHolderSavesAfterTheClockOfTheStoreWasSetBack(t *testing.T) {
	store := memstore.New()
	l := rival(t, store, "x", time.Minute)
	_, err := store.Save(t.Context(), l, guard.Saved{Value: "1", Keep: time.Hour, Version: guard.Version{Token: 2 * l.Token, Count: 7}})
	require.NoError(t, err)
	require.NoError(t, store.Release(t.Context(), l))
	n := newGuard(t, store).Name("x")
	require.NoError(t, saveUnderLock(t, n, 2))
	assert.Equal(t, 2, savedInt(t, n))
}

func TestOptionalInterfacesAreFoundThroughLayers(t *testing.T) {
	layer := func(next guard.Store) guard.Store { return &faults{Store: next} }
	store := guard.Stack(memstore.New(), layer, layer)
	assert.Implements(t, (*guard.Inspector)(nil), store)
	_, found := guard.As[*faults](store)
	assert.True(t, found)
	n := newGuard(t, store).Name("x")
	require.NoError(t, saveUnderLock(t, n, 1))
	assert.Equal(t, 1, savedInt(t, n))
	assert.ErrorIs(t, saveUnderLock(t, newGuard(t, noRecords{store}).Name("x"), 2), guard.ErrUnsupported)
}

func TestALayerThatChangesNamesStillRunsJobs(t *testing.T) {
	store := guard.Stack(memstore.New(), func(next guard.Store) guard.Store {
		return &faults{Store: next, acquire: func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			r.Name = "tenant/" + r.Name
			return next.Acquire(ctx, r)
		}}
	})
	n := newGuard(t, store).Name("x")
	assert.ErrorIs(t, saveUnderLock(t, n, 1), guard.ErrUnsupported)
	assert.True(t, ranNow(t, n, time.Hour))
	assert.False(t, ranNow(t, n, time.Hour))
}

func TestSaveAndDeleteLeaveTheRecordOfOncePer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		n := locks.Name("report")
		_, err = guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		before, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)

		require.ErrorIs(t, saveUnderLock(t, n, 1), guard.ErrInvalid)
		require.ErrorIs(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
			_, err := guard.LoadSaved(ctx, n)
			require.NoError(t, err)
			return guard.Delete(ctx, n)
		}), guard.ErrInvalid)
		after, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)
		assert.Equal(t, before.Value, after.Value)
	})
}
