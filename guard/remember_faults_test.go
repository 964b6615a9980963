package guard_test

import (
	"context"
	"math/big"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

func TestRememberRenewsUntilItsValueIsStoredOrSaysThatItIsNot(t *testing.T) {
	for full, want := range map[time.Duration]error{20 * time.Second: nil, time.Minute: guard.ErrLost} {
		bubble(t, func(t *testing.T) {
			f, end := newFaults(), time.Now().Add(full)
			f.release = func(ctx context.Context, l guard.Lease) error {
				if time.Now().Before(end) {
					return broken()
				}
				return f.Store.Release(ctx, l)
			}
			g := newGuard(t, f, guard.TTL(2*time.Second))
			defer g.Close(t.Context())
			v, err := guard.Remember(t.Context(), g.Name("x"), time.Hour, func(context.Context) (int, error) { return 7, nil })
			assert.Equal(t, 7, v)
			require.ErrorIs(t, err, want)
			time.Sleep(time.Minute)
			assert.Equal(t, want != nil, free(t, f.Store, "x"))
		})
	}
}

func TestWaitersThatPollDoNotMissAShortLivedValue(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			r.Queue = false
			return f.Store.Acquire(ctx, r)
		}
		var calls atomic.Int32
		var all sync.WaitGroup
		for _, g := range replicas(t, 20, f) {
			all.Go(func() {
				guard.Remember(t.Context(), g.Name("x"), 100*time.Millisecond, func(context.Context) (int32, error) {
					time.Sleep(2 * time.Second)
					return calls.Add(1), nil
				})
			})
		}
		all.Wait()
		assert.Equal(t, int32(1), calls.Load())
	})
}

func TestCallsThatNeedOneAnswerDoNotSleepForTheBackoff(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const trip = 20 * time.Millisecond
		n := newGuard(t, delayed(func() { time.Sleep(trip) }), guard.Backoff(retry.Constant(2*time.Second))).Name("x")
		get := func() {
			_, err := guard.Remember(t.Context(), n, time.Hour, func(context.Context) (int, error) { return 7, nil })
			assert.NoError(t, err)
		}
		get()
		began := time.Now()
		var all sync.WaitGroup
		for range 2 {
			all.Go(get)
			all.Go(func() { guard.Try(t.Context(), n, nothing) })
		}
		all.Wait()
		assert.Equal(t, trip, time.Since(began))
	})
}

func TestNoMishapGivesTwoResultsWithoutAnError(t *testing.T) {
	forEachRequest(t, 3, func(t *testing.T, s scene) {
		var runs, agreed atomic.Int32
		call := func(ctx context.Context, n guard.Name) error {
			v, err := guard.Remember(ctx, n, time.Hour, func(context.Context) (int32, error) {
				defer time.Sleep(4 * time.Second)
				return runs.Add(1), nil
			})
			if err == nil && !agreed.CompareAndSwap(0, v) {
				assert.Equal(t, agreed.Load(), v)
			}
			return err
		}
		var first sync.WaitGroup
		first.Go(func() {
			if err := call(s.ctx, s.ours); !s.kills && !s.cancels && s.outage == 0 {
				assert.NoError(t, err)
				assert.Equal(t, int32(1), runs.Load())
			}
		})
		time.Sleep(100 * time.Millisecond)
		assert.NoError(t, call(t.Context(), s.other))
		first.Wait()
		time.Sleep(30 * time.Second)
		assert.NoError(t, call(t.Context(), s.other))
	})
}

// A node that was away hears of a value later than the others, and must not keep it for longer.
func TestAnOldValueDoesNotComeBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		nodes := []*faults{newFaults(), newFaults(), newFaults()}
		for _, n := range nodes[:2] {
			n.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				time.Sleep(time.Millisecond)
				return n.Store.Acquire(ctx, r)
			}
		}
		g := redlockOf(t, nodes...)
		ask := func(v int) int {
			got, err := guard.Remember(t.Context(), g.Name("rate"), time.Minute, func(context.Context) (int, error) {
				if v == 1 {
					awayFor20s(nodes[2])
				}
				return v, nil
			})
			require.NoError(t, err)
			return got
		}
		require.Equal(t, 1, ask(1))
		time.Sleep(61 * time.Second)
		require.Equal(t, 2, ask(2))
		time.Sleep(time.Second)
		assert.Equal(t, 2, ask(3))
		require.NoError(t, g.Close(t.Context()))
	})
}

// A value that was made without the lock may differ from the one that all others have.
func TestAValueIsNotKeptAfterALoss(t *testing.T) {
	bubble(t, func(t *testing.T) {
		shared := []guard.Store{memstore.New(), memstore.New(), memstore.New()}
		view := func() (nodes []*faults) {
			for _, s := range shared {
				nodes = append(nodes, &faults{Store: s})
			}
			return nodes
		}
		cut := view()
		a, b := redlockOf(t, cut...), redlockOf(t, view()...)
		go func() {
			_, _ = guard.Remember(t.Context(), a.Name("rate"), time.Hour, func(ctx context.Context) (int, error) {
				cut[1].mode.Store(refuses)
				cut[2].mode.Store(refuses)
				<-ctx.Done()
				time.Sleep(5 * time.Second)
				return 1, nil
			})
		}()
		synctest.Wait()
		seen := map[int]int{}
		for range 300 {
			v, err := guard.Remember(t.Context(), b.Name("rate"), time.Hour, func(context.Context) (int, error) { return 2, nil })
			require.NoError(t, err)
			seen[v]++
			time.Sleep(10 * time.Second)
		}
		assert.Len(t, seen, 1)
		_ = a.Close(t.Context())
		time.Sleep(20 * time.Minute)
	})
}

type amount struct{ *big.Int } // whose UnmarshalJSON panics

func TestAPanicOfAValueDoesNotPayTwice(t *testing.T) {
	g, runs := newGuard(t, memstore.New()), 0
	for i := range 2 {
		_, err := guard.Remember(t.Context(), g.Name("pay"), time.Minute, func(context.Context) (amount, error) {
			runs++
			return amount{big.NewInt(5)}, nil
		})
		if i > 0 {
			require.ErrorIs(t, err, guard.ErrInvalid)
		}
	}
	assert.Equal(t, 1, runs)
}
