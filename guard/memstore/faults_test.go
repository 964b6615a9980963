package memstore_test

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func newGuard(t *testing.T, store guard.Store, opts ...guard.Option) *guard.Guard {
	locks, err := guard.New(store, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}

func hold(t *testing.T, n guard.Name) *guard.Lock {
	lock, err := guard.Acquire(t.Context(), n)
	require.NoError(t, err)
	t.Cleanup(func() { _ = lock.Release() })
	return lock
}

func nothing(context.Context) error { return nil }

func TestLoseHasCancelledTheWorkWhenItReturns(t *testing.T) {
	passThrough := func(next guard.Store) guard.Store { return struct{ guard.Store }{next} }
	views := map[string]func(*memstore.Store) guard.Store{
		"directly":       func(s *memstore.Store) guard.Store { return s },
		"behind a layer": func(s *memstore.Store) guard.Store { return guard.Stack(s, passThrough) },
		"embedded":       func(s *memstore.Store) guard.Store { return struct{ *memstore.Store }{s} },
	}
	for name, view := range views {
		t.Run(name, func(t *testing.T) {
			store := memstore.New()
			lock := hold(t, newGuard(t, view(store)).Class("order").Name("a/b"))
			runtime.GC() // The store refers to the Guard only weakly.

			require.NoError(t, store.Lose(newGuard(t, store).Name("order", "a/b")))
			want := &guard.LostError{Name: "order/a%2Fb", Token: lock.Token(), Reason: guard.LostGone}
			assert.Equal(t, want, context.Cause(lock.Context()))
		})
	}
}

func TestLoseEndsEveryHolderOfTheNameAndNoOther(t *testing.T) {
	store := memstore.New()
	here, there := newGuard(t, store, guard.Shared()), newGuard(t, store, guard.Shared())
	readers := []*guard.Lock{hold(t, here.Name("a")), hold(t, here.Name("a")), hold(t, there.Name("a"))}
	bystander := hold(t, here.Name("b"))

	require.NoError(t, store.Lose(here.Name("a")))
	for _, reader := range readers {
		assert.ErrorIs(t, context.Cause(reader.Context()), guard.ErrLost)
	}
	assert.NoError(t, bystander.Release())
}

func TestLoseOfOneNameCancelsTheWorkOfAll(t *testing.T) {
	store := memstore.New()
	locks := newGuard(t, store)
	err := guard.All(t.Context(), []guard.Name{locks.Name("a"), locks.Name("b")}, func(ctx context.Context) error {
		require.NoError(t, store.Lose(locks.Name("a")))
		assert.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
		return nil
	})
	assert.ErrorIs(t, err, guard.ErrLost)
}

func TestAfterLoseTheWaitersEnterAtOnceAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		name := newGuard(t, store).Name("a")
		lock := hold(t, name)
		require.NoError(t, guard.Save(lock.Context(), name, time.Hour, "position"))
		var order []int
		var waiters sync.WaitGroup
		for i := range 3 {
			name := newGuard(t, store).Name("a")
			waiters.Go(func() {
				assert.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error {
					assert.Error(t, lock.Context().Err())
					assert.Greater(t, fence.From(ctx), lock.Token())
					order = append(order, i)
					return nil
				}))
			})
			synctest.Wait()
		}

		start := time.Now()
		require.NoError(t, store.Lose(name))
		waiters.Wait()
		assert.Equal(t, []int{0, 1, 2}, order)
		assert.Zero(t, time.Since(start))
		saved, _, err := guard.Load[string](t.Context(), name)
		require.NoError(t, err)
		assert.Equal(t, "position", saved)
	})
}

func TestNoCallBeginsUnderAKeptLeaseThatWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		name := newGuard(t, store, guard.Keep(time.Second)).Name("a")
		for range 100 {
			time.Sleep(time.Second) // A lease is not kept while its tokens are far ahead of the clock.
			for range 5 {
				require.NoError(t, guard.Do(t.Context(), name, nothing))
			}
			require.NoError(t, store.Lose(name), "the idle lease is still kept")
			require.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error {
				holders, _, err := store.Inspect(ctx, "a")
				assert.Len(t, holders, 1)
				return err
			}))
		}
	})
}

func TestLeadBeginsAnotherTermAfterLose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		name, terms := newGuard(t, store).Name("leader"), 0
		require.NoError(t, guard.Lead(t.Context(), name, func(ctx context.Context) error {
			terms++
			if terms == 1 {
				require.NoError(t, store.Lose(name))
			}
			return context.Cause(ctx)
		}))
		assert.Equal(t, 2, terms)
	})
}

func TestLoseRefusesANameThatNobodyHolds(t *testing.T) {
	store := memstore.New()
	locks := newGuard(t, store)
	require.NoError(t, guard.Do(t.Context(), locks.Name("released"), nothing))
	_, err := guard.OncePer(t.Context(), locks.Name("cooling"), time.Hour, nothing)
	require.NoError(t, err)

	for _, n := range []guard.Name{locks.Name("unknown"), locks.Name("released"), locks.Name("cooling"), {}} {
		err := store.Lose(n)
		assert.ErrorIs(t, err, guard.ErrInvalid)
		assert.ErrorContains(t, err, `"`+n.String()+`", because nobody holds it`)
	}
	ran, err := guard.OncePer(t.Context(), locks.Name("cooling"), time.Hour, nothing)
	require.NoError(t, err)
	assert.False(t, ran)
}

func TestALossDuringAnOutageShowsWhenTheOutageIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		name := newGuard(t, store).Name("a")
		lock := hold(t, name)
		store.SetOutage(true)
		require.NoError(t, store.Lose(name))
		require.NoError(t, lock.Context().Err())

		store.SetOutage(false)
		<-lock.Context().Done()
		lost, ok := errors.AsType[*guard.LostError](context.Cause(lock.Context()))
		require.True(t, ok)
		assert.Equal(t, guard.LostGone, lost.Reason)
	})
}

func TestAnOutageFailsEveryRequestOfAnEmptyStore(t *testing.T) {
	store, ctx := memstore.New(), t.Context()
	lease := guard.Lease{Name: "a", Owner: "owner", TTL: time.Minute}
	store.SetOutage(true)
	errs := map[string]error{
		"Release":   store.Release(ctx, lease),
		"Break":     store.Break(ctx, "a", 1),
		"List":      store.List(ctx, func(guard.State) bool { return true }),
		"ListSaved": store.ListSaved(ctx, func(string, guard.Saved) bool { return true }),
		"Check":     store.Check(ctx),
	}
	_, errs["Acquire"] = store.Acquire(ctx, lease.Request)
	_, errs["Renew"] = store.Renew(ctx, lease)
	_, _, errs["Inspect"] = store.Inspect(ctx, "a")
	_, errs["Save"] = store.Save(ctx, lease, guard.Saved{})
	_, errs["Load"] = store.Load(ctx, lease)
	for request, err := range errs {
		assert.ErrorIs(t, err, guard.ErrUnavailable, request)
	}

	store.SetOutage(false)
	assert.NoError(t, store.Check(ctx))
}

// A test may end during its outage. Close must then leave no goroutine in the bubble.
func TestAGuardClosesDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks := newGuard(t, store)
		lock := hold(t, locks.Name("a"))
		store.SetOutage(true)
		require.NoError(t, lock.Release())
		assert.ErrorIs(t, locks.Close(t.Context()), guard.ErrUnavailable)
	})
}

func TestAStoreKeepsNoGuardAlive(t *testing.T) {
	store := memstore.New()
	view := &struct{ *memstore.Store }{store} // Only the Guard refers to it.
	_, err := guard.New(view)
	require.NoError(t, err)
	gone := weak.Make(view)

	runtime.GC()
	assert.Nil(t, gone.Value())
	name := newGuard(t, store).Name("a")
	hold(t, name)
	assert.NoError(t, store.Lose(name))
}
