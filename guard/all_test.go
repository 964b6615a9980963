package guard_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestCallsWithNamesInCommonDoNotBlockEachOther(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		inside := map[string]int{}
		var mu sync.Mutex
		var all sync.WaitGroup
		for i, g := range replicas(t, 3, store) {
			for _, order := range [][]string{{"a", "b", "c"}, {"c", "b"}, {"b", "a", "b"}, {"c", "a"}} {
				all.Go(func() {
					for range 5 {
						var names []guard.Name
						for _, n := range order {
							names = append(names, g.Name(n))
						}
						assert.NoError(t, guard.All(t.Context(), names, func(ctx context.Context) error {
							mu.Lock()
							for _, n := range names {
								assert.True(t, guard.Holds(ctx, n))
								assert.Positive(t, fence.For(ctx, n.String()))
								if inside[n.String()]++; n != names[len(names)-1] || len(order) != 3 || order[0] != "b" {
									assert.Equal(t, 1, inside[n.String()], "%s of %d", n, i)
								}
							}
							mu.Unlock()
							time.Sleep(time.Millisecond)
							mu.Lock()
							defer mu.Unlock()
							for _, n := range names {
								inside[n.String()]--
							}
							return nil
						}))
					}
				})
			}
		}
		all.Wait()
	})
}

// losing is a store that has lost the lease of name by its first renewal.
func losing(name string) *faults {
	store := newFaults()
	store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
		if l.Name == name {
			return guard.Lease{}, guard.ErrLost
		}
		return store.Store.Renew(ctx, l)
	}
	return store
}

func TestAllEndsWithTheFirstLoss(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := losing("a")
		g := newGuard(t, store)
		err := guard.All(t.Context(), []guard.Name{g.Name("b"), g.Name("a")}, untilDone)
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		assert.Equal(t, "a", lost.Name)
	})
}

// The next holder of either name keeps a late write out.
func TestAllIsFencedByAllItsNames(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		ann, bob, cat := g.Name("ann"), g.Name("bob"), g.Name("cat")
		for _, next := range [][]guard.Name{{ann}, {bob}, {ann, cat}, {bob, cat}, {g.With(guard.Shared()).Name("cat"), bob}} {
			var gate fence.Gate
			var late context.Context
			require.NoError(t, guard.All(t.Context(), []guard.Name{bob, ann}, func(ctx context.Context) error {
				late = ctx
				return gate.Raise(ctx)
			}))
			require.NoError(t, gate.Raise(late))
			require.NoError(t, guard.All(t.Context(), next, gate.Raise))
			require.ErrorIs(t, gate.Raise(late), fence.ErrStale)
		}
	})
}

// A name that is there twice, once shared, is held alone.
func TestAllRefusesWhatCannotWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g, other := newGuard(t, memstore.New()), newGuard(t, memstore.New())
		for _, names := range [][]guard.Name{nil, {g.Name("a"), {}}, {g.Name("a"), other.Name("b")}, {g.Name("a"), g.Name("")}} {
			err := guard.All(t.Context(), names, func(context.Context) error { return errors.New("it ran") })
			require.ErrorIs(t, err, guard.ErrInvalid)
		}
		require.ErrorIs(t, guard.All(t.Context(), []guard.Name{g.Name("a")}, nil), guard.ErrInvalid)
		shared := g.With(guard.Shared())
		require.NoError(t, guard.All(t.Context(), []guard.Name{shared.Name("a"), g.Name("a")}, func(ctx context.Context) error {
			assert.Positive(t, fence.From(ctx))
			synctest.Wait()
			return nil
		}))
	})
}

// No timer has run yet on a machine that slept.
func TestAllTellsALossDuringSleep(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		err := guard.All(t.Context(), []guard.Name{g.Name("a"), g.Name("b")}, func(context.Context) error {
			guard.Sleep(time.Minute)
			return nil
		})
		require.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestAllBeginsAnewIfALockIsLostWhileItWaits(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := losing("a")
		g := newGuard(t, store)
		rival(t, store, "b", 5*time.Minute)
		names := []guard.Name{g.Name("a"), g.Name("b").Wait(50 * time.Second)}
		require.ErrorIs(t, guard.All(t.Context(), names, nothing), guard.ErrHeld, "and not ErrLost: nothing has run")
		names[1] = g.Name("b")
		require.NoError(t, guard.All(t.Context(), names, nothing))
		require.ErrorIs(t, guard.Lead(t.Context(), g.With(guard.Shared()).Name("c"), nothing), guard.ErrInvalid)
	})
}

// Starting over used to give each name its whole Wait again.
func TestAllWaitsNoLongerThanWaitIfItStartsOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store, guard.Wait(50*time.Second))
		rival(t, store, "b", 5*time.Minute)
		time.AfterFunc(25*time.Second, func() { unlock(t, store, "a") })
		began := time.Now()
		require.ErrorIs(t, guard.All(t.Context(), []guard.Name{g.Name("a"), g.Name("b")}, nothing), guard.ErrHeld)
		assert.Equal(t, 50*time.Second, time.Since(began))
	})
}

// The store is away when fn has ended: one lease runs out while the other is given back.
func TestAllTellsNoLossAfterItsWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(time.Second))
		for _, want := range []error{nil, errWork} {
			assert.Equal(t, want, guard.All(t.Context(), []guard.Name{g.Name("a"), g.Name("b")}, func(context.Context) error {
				store.mode.Store(frozen)
				return want
			}))
			store.mode.Store(passes)
			time.Sleep(time.Minute)
		}
	})
}

// Beginning anew would end the same way, over and over.
func TestAllTellsThatMaxHoldEndedWhileItWaited(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.MaxHold(10*time.Second))
		held := rival(t, store, "b", time.Minute)
		start := time.Now()
		err := guard.All(t.Context(), []guard.Name{g.Name("a"), g.Name("b")}, nothing)
		lost, ok := errors.AsType[*guard.LostError](err)
		require.True(t, ok, "%v", err)
		assert.Equal(t, guard.LostMaxHold, lost.Reason)
		assert.Equal(t, 10*time.Second, time.Since(start))
		require.NoError(t, store.Release(t.Context(), held))
		require.NoError(t, g.Close(t.Context()))
	})
}
