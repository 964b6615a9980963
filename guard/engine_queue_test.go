package guard_test

import (
	"context"
	"fmt"
	"slices"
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

func TestLineIsServedInOrderOfArrivalAndTokensRise(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		var order []int
		tokens := []fence.Token{h.Token()}
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() {
				assert.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
					order = append(order, i)
					tokens = append(tokens, fence.From(ctx))
					return nil
				}))
			})
			synctest.Wait()
		}
		require.NoError(t, h.Release())
		wg.Wait()
		assert.IsIncreasing(t, order)
		assert.IsIncreasing(t, tokens)
	})
}

func TestCancelledWaiterLeavesTheLineAndTheOthersGoOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		l := rival(t, store, "a", time.Hour)
		var wg sync.WaitGroup
		var order []int
		var cancels []context.CancelFunc
		for i := range 6 {
			ctx, cancel := context.WithCancel(t.Context())
			cancels = append(cancels, cancel)
			wg.Go(func() {
				err := guard.Do(ctx, g.Name("a"), func(context.Context) error { order = append(order, i); return nil })
				if i%2 == 0 {
					assert.ErrorIs(t, err, context.Canceled)
					assert.ErrorIs(t, err, guard.ErrHeld)
				}
			})
			synctest.Wait()
		}
		asked := store.acquires.Load()
		for i := 0; i < 6; i += 2 {
			cancels[i]() // the first one is the line's asker
		}
		synctest.Wait()
		assert.Equal(t, asked, store.acquires.Load(), "the next asker goes on waiting where the first one stopped")
		require.NoError(t, store.Store.Release(t.Context(), l))
		wg.Wait()
		assert.Equal(t, []int{1, 3, 5}, order)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store, "a"))
		for _, c := range cancels {
			c()
		}
	})
}

func TestGrantInTheMomentOfCancelIsNeverLost(t *testing.T) {
	for round := range 200 {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			g := newGuard(t, store)
			h, err := guard.Acquire(t.Context(), g.Name("a"))
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			ran := false
			done := make(chan error)
			go func() {
				done <- guard.Do(ctx, g.Name("a"), func(ctx context.Context) error { ran = true; return nil })
			}()
			synctest.Wait()
			go cancel()
			go func() { _ = h.Release() }()
			err = <-done
			assert.Equal(t, ran, err == nil, fmt.Sprint(round, err))
			require.NoError(t, g.Close(t.Context()))
			assert.True(t, free(t, store, "a"))
		})
	}
}

// Ten processes with ten goroutines each get one name in strict rotation.
func TestProcessesTakeTurnsInOrderOfArrival(t *testing.T) {
	const processes, goroutines, calls = 10, 10, 5
	for name, tc := range map[string]struct {
		opts []guard.Option
		turn int // acquisitions in a row
	}{
		"fair":       {[]guard.Option{guard.Fair()}, 1},
		"handing on": {nil, 21},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := memstore.New()
				first := rival(t, store, "x", time.Minute)
				var got, want []int
				var work sync.WaitGroup
				for p := range processes {
					g := newGuard(t, store, tc.opts...)
					for range goroutines {
						work.Go(func() {
							for range calls {
								assert.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
									got = append(got, p)
									time.Sleep(time.Millisecond)
									return nil
								}))
							}
						})
					}
					synctest.Wait()
				}
				require.NoError(t, store.Release(t.Context(), first))
				work.Wait()

				for left := goroutines * calls; left > 0; left -= tc.turn {
					for p := range processes {
						want = append(want, slices.Repeat([]int{p}, min(left, tc.turn))...)
					}
				}
				assert.Equal(t, want, got)
			})
		})
	}
}
