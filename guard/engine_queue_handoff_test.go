package guard_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// crowd has n goroutines stand in line behind a holder and lets it go.
func crowd(t *testing.T, names []guard.Name, work func(context.Context) error) {
	t.Helper()
	h, err := guard.Acquire(t.Context(), names[0])
	require.NoError(t, err)
	var wg sync.WaitGroup
	for _, n := range names {
		wg.Go(func() { assert.NoError(t, guard.Do(t.Context(), n, work)) })
		synctest.Wait()
	}
	require.NoError(t, h.Release())
	wg.Wait()
}

func repeat(n guard.Name, times int) []guard.Name {
	names := make([]guard.Name, times)
	for i := range names {
		names[i] = n
	}
	return names
}

func TestHandOffIsBoundedByNumber(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var tokens []fence.Token
		crowd(t, repeat(newGuard(t, store).Name("a"), 27), func(ctx context.Context) error {
			tokens = append(tokens, fence.From(ctx))
			return nil
		})
		assert.Equal(t, int32(2), store.acquires.Load(), "28 holders: the first with 13 more, and once again")
		assert.Equal(t, int32(2), store.releases.Load())
		for i := range 12 {
			assert.Equal(t, tokens[i]+1, tokens[i+1], "base+k inside one grant")
		}
		assert.IsIncreasing(t, tokens)
	})
}

func TestHandOffIsBoundedByTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		crowd(t, repeat(newGuard(t, store).Name("a"), 10), func(context.Context) error {
			time.Sleep(20 * time.Millisecond)
			return nil
		})
		assert.Equal(t, int32(4), store.acquires.Load(), "three, or four, fit into 50 ms")
	})
}

func TestNoHandOffBetweenDifferentTTLs(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		long, short := g.Class("x", guard.TTL(time.Minute)), g.Class("x", guard.TTL(time.Second))
		crowd(t, []guard.Name{long.Name("a"), short.Name("a"), long.Name("a")}, nothing)
		assert.Equal(t, int32(3), store.acquires.Load())
	})
}

func TestNoHandOffOnceARenewalWasSent(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		require.NoError(t, h.Extend(t.Context()))
		done := make(chan error)
		go func() { done <- guard.Do(t.Context(), g.Name("a"), nothing) }()
		synctest.Wait()
		require.NoError(t, h.Release())
		require.NoError(t, <-done)
		assert.Equal(t, int32(2), store.acquires.Load())
	})
}

func TestFairStoreHandsNothingOnLocally(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		crowd(t, repeat(newGuard(t, store, guard.Fair()).Name("a"), 9), nothing)
		assert.Equal(t, int32(10), store.acquires.Load())
	})
}

func TestPreviousHoldersContextEndsBeforeTheNextStarts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var before context.Context
		ended := handedOn(func() { assert.ErrorIs(t, before.Err(), context.Canceled) })
		g := newGuard(t, newFaults(), guard.Observe(ended))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		before = h.Context()
		require.NoError(t, before.Err())
		done := make(chan error)
		go func() { done <- guard.Do(t.Context(), g.Name("a"), nothing) }()
		synctest.Wait()
		require.NoError(t, h.Release())
		require.NoError(t, <-done)
	})
}

func TestAHandOffWakesOnlyTheNextCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const waiters = 1000
		n := newGuard(t, memstore.New(), guard.Observe(&recorder{}), guard.WaitBy(retry.Constant(time.Hour))).Name("a")
		lock, err := guard.Acquire(t.Context(), n)
		require.NoError(t, err)
		var looks atomic.Int64
		var all sync.WaitGroup
		for range waiters {
			all.Go(func() { assert.NoError(t, guard.Do(polledContext{t.Context(), &looks}, n, lasting(time.Millisecond))) })
		}
		synctest.Wait()
		looks.Store(0)
		require.NoError(t, lock.Release())
		all.Wait()
		assert.LessOrEqual(t, looks.Load(), int64(2*waiters))
	})
}

// A lease that ends between its hand-over and the start of the work is nobody's
// loss: the call asks again, before those behind it save the one who asks already.
func TestALeaseLostBeforeTheWorkBeginsIsAskedForAgain(t *testing.T) {
	for _, behind := range []int{0, 3} {
		t.Run(fmt.Sprint(behind, " behind"), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store, seen := newFaults(), &recorder{}
				granted := map[fence.Token]bool{}
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					time.Sleep(time.Millisecond) // An answer that takes no time would race with the call's return to the queue.
					l, err := store.Store.Acquire(ctx, r)
					granted[l.Token] = true
					return l, err
				}
				g := newGuard(t, store, guard.Observe(seen))
				h, err := guard.Acquire(t.Context(), g.Name("a"))
				require.NoError(t, err)
				var wg sync.WaitGroup
				var order []int
				for i := range 1 + behind {
					wg.Go(func() {
						assert.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
							order = append(order, i)
							if i == 0 && behind == 0 {
								assert.True(t, granted[fence.From(ctx)], "the first token of its own grant")
								assert.Greater(t, fence.From(ctx), h.Token())
							}
							return ctx.Err()
						}))
					})
					synctest.Wait()
				}
				guard.PassOnALostLease(h)
				wg.Wait()
				if behind == 0 {
					assert.Equal(t, []int{0}, order)
				} else {
					assert.Equal(t, []int{0, 1, 2, 3}, order)
				}
				assert.NotContains(t, seen.kinds(), guard.Lost)
			})
		})
	}
}

// handedOn is an observer of hand-offs.
type handedOn func()

func (handedOn) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (handedOn) End(context.Context, guard.Outcome)                      {}
func (f handedOn) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.HandedOn {
		f()
	}
}

func TestLossInAHandOffChainEndsTheCurrentHolderAndNobodyGetsAStaleToken(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var granted guard.Lease
		store.acquire = func(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
			granted, err = store.Store.Acquire(ctx, r)
			return granted, err
		}
		var last fence.Token
		i := 0
		g := newGuard(t, store, guard.TTL(time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
					assert.Greater(t, fence.From(ctx), last)
					last = fence.From(ctx)
					if i++; i != 3 {
						return nil
					}
					require.NoError(t, store.Store.Release(t.Context(), granted)) // an operator breaks the lease
					stolen := rival(t, store.Store, "a", time.Second)
					last = stolen.Token + 63
					err := untilDone(ctx)
					assert.ErrorIs(t, err, guard.ErrLost)
					return nil
				})
				if err != nil {
					assert.ErrorIs(t, err, guard.ErrLost)
				}
			})
			synctest.Wait()
		}
		require.NoError(t, h.Release())
		wg.Wait()
		assert.Equal(t, 10, i, "the others go on with a fresh owner")
	})
}
