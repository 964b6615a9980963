package guard_test

import (
	"context"
	"errors"
	"runtime"
	"strconv"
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

func numberedNames(g *guard.Guard, n int) []guard.Name {
	names := make([]guard.Name, n)
	for i := range names {
		names[i] = g.Name(strconv.Itoa(i))
	}
	return names
}

func TestAllReleasesWithinOneTimeLimit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f, began := newFaults(), time.Now()
		g := newGuard(t, f)
		defer g.Close(t.Context())
		require.NoError(t, guard.All(t.Context(), numberedNames(g, 100), func(context.Context) error { f.mode.Store(frozen); return nil }))
		assert.LessOrEqual(t, time.Since(began), 2*time.Second)
	})
}

func TestAllTakesUpToTenThousandNames(t *testing.T) {
	bubble(t, func(t *testing.T) {
		names := numberedNames(newGuard(t, memstore.New()), 10_001)
		assert.ErrorIs(t, guard.All(t.Context(), names, nothing), guard.ErrInvalid)
		assert.NoError(t, guard.All(t.Context(), names[1:], func(ctx context.Context) error {
			for _, n := range names[1:] {
				require.True(t, guard.Holds(ctx, n))
				require.NotZero(t, fence.For(ctx, n.String()))
			}
			assert.ErrorIs(t, guard.Do(ctx, names[1], nothing), guard.ErrNested)
			return guard.Save(ctx, names[1], time.Hour, 1)
		}))
	})
}

// The time per name must not grow with their number.
func BenchmarkAll(b *testing.B) {
	for _, n := range []int{100, 1000, 10_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			g, err := guard.New(memstore.New())
			require.NoError(b, err)
			names := numberedNames(g, n)
			for b.Loop() {
				require.NoError(b, guard.All(b.Context(), names, nothing))
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/name")
		})
	}
}

// Ten times the names must not take much more than ten times as long. Run it with -cpu 1, which makes that the CPU time.
func BenchmarkAllWithASaveForEachName(b *testing.B) {
	timeOf := func(n int) time.Duration {
		g, err := guard.New(memstore.New())
		require.NoError(b, err)
		names := numberedNames(g, n)
		runtime.GC()
		began := time.Now()
		require.NoError(b, guard.All(b.Context(), names, func(ctx context.Context) error {
			for _, n := range names {
				if err := guard.Save(ctx, n, time.Hour, 1); err != nil {
					return err
				}
			}
			return nil
		}))
		return time.Since(began)
	}
	var few, many time.Duration
	for b.Loop() {
		few += timeOf(1000)
		many += timeOf(10_000)
	}
	b.ReportMetric(float64(many)/float64(few), "10000/1000")
	b.ReportMetric(float64(many)/float64(b.N*10_000), "ns/name")
}

type ends chan string

func (ends) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (ends) Event(context.Context, guard.Event)                      {}
func (e ends) End(_ context.Context, o guard.Outcome)                { e <- o.Name }

type slowInner struct{ guard.Store }

func (s slowInner) Release(ctx context.Context, l guard.Lease) error {
	if l.Name == "b" {
		time.Sleep(time.Millisecond)
	}
	return s.Store.Release(ctx, l)
}

func TestAllEndsInnerCallsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(ends, 2)
		locks := newGuard(t, slowInner{memstore.New()}, guard.Observe(ended))
		require.NoError(t, guard.All(t.Context(), []guard.Name{locks.Name("a"), locks.Name("b")}, nothing))
		require.Equal(t, []string{"b", "a"}, []string{<-ended, <-ended})
	})
}
