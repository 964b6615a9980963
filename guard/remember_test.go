package guard_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

type rates struct {
	EUR    float64
	secret int `json:"-"`
}

// 1,000 callers in ten processes, one call to the bank, and all have its answer at once.
func TestOneCallGivesItsValueToAll(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var runs atomic.Int32
		var all sync.WaitGroup
		fetch := func(context.Context) (rates, error) {
			runs.Add(1)
			time.Sleep(time.Second)
			return rates{EUR: 1.08, secret: 7}, nil
		}
		start := time.Now()
		for _, g := range replicas(t, 10, memstore.New()) {
			for range 100 {
				all.Go(func() {
					got, err := guard.Remember(t.Context(), g.Name("rates"), time.Minute, fetch)
					assert.NoError(t, err)
					assert.Equal(t, rates{EUR: 1.08}, got, "the first one, too, has what the others get")
				})
			}
		}
		all.Wait()
		assert.Equal(t, int32(1), runs.Load())
		assert.Less(t, time.Since(start), time.Second+20*time.Millisecond)

		g := newGuard(t, memstore.New())
		for i, wait := range []time.Duration{0, 59 * time.Second, 2 * time.Second} {
			time.Sleep(wait)
			_, err := guard.Remember(t.Context(), g.Name("rates"), time.Minute, fetch)
			require.NoError(t, err)
			assert.Equal(t, []int32{2, 2, 3}[i], runs.Load())
		}
	})
}

func TestAnErrorIsNotRemembered(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		runs := 0
		ask := func(err error) (int, error) {
			return guard.Remember(t.Context(), g.Name("a"), time.Minute, func(context.Context) (int, error) { runs++; return runs, err })
		}
		_, err := ask(errWork)
		require.Equal(t, errWork, err)
		assert.Panics(t, func() {
			_, _ = guard.Remember(t.Context(), g.Name("a"), time.Minute, func(context.Context) (int, error) { panic("x") })
		})
		for range 3 {
			v, err := ask(nil)
			require.NoError(t, err)
			assert.Equal(t, 2, v)
		}
	})
}

// The first process was cut off and comes back when another one has made a value.
func TestALateValueDoesNotReplaceAnother(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		cut, other := newGuard(t, store), newGuard(t, store.Store)
		ask := func(g *guard.Guard, v int) (int, error) {
			return guard.Remember(t.Context(), g.Name("a"), time.Hour, func(ctx context.Context) (int, error) {
				if g == cut {
					store.mode.Store(frozen)
					<-ctx.Done()
					time.Sleep(time.Minute)
					store.mode.Store(passes)
				}
				return v, nil
			})
		}
		var first sync.WaitGroup
		first.Go(func() {
			v, err := ask(cut, 1)
			assert.ErrorIs(t, err, guard.ErrLost)
			assert.Equal(t, 1, v)
		})
		synctest.Wait()
		for range 2 {
			v, err := ask(other, 2)
			require.NoError(t, err)
			assert.Equal(t, 2, v)
			first.Wait()
			require.NoError(t, cut.Close(t.Context()))
		}
	})
}

// An error for the one who ran it would make clients pay twice.
func TestAValueThatCannotBeKeptIsTheFirstCallers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		for name, v := range map[string]any{"too large": strings.Repeat("x", 64<<10), "cannot be kept": func() {}} {
			runs := 0
			ask := func() (any, error) {
				return guard.Remember(t.Context(), g.Name(name), time.Minute, func(context.Context) (any, error) { runs++; return v, nil })
			}
			got, err := ask()
			require.NoError(t, err)
			assert.NotNil(t, got)
			_, err = ask()
			require.ErrorIs(t, err, guard.ErrInvalid)
			require.ErrorContains(t, err, name)
			assert.Equal(t, 1, runs)
		}
		_, err := guard.Remember(t.Context(), g.Name("n"), time.Minute, func(context.Context) (string, error) { return "x", nil })
		require.NoError(t, err)
		_, err = guard.Remember(t.Context(), g.Name("n"), time.Minute, func(context.Context) (int, error) { return 1, nil })
		require.ErrorIs(t, err, guard.ErrInvalid, "another type")
	})
}

// cents writes itself as JSON by a method of its pointer, like big.Int.
type cents struct{ n int }

func (c *cents) MarshalJSON() ([]byte, error) { return json.Marshal(c.n) }
func (c *cents) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &c.n) }

func TestAValueMayWriteItselfByItsPointer(t *testing.T) {
	g := newGuard(t, memstore.New())
	for range 2 {
		got, err := guard.Remember(t.Context(), g.Name("price"), time.Minute, func(context.Context) (cents, error) { return cents{4200}, nil })
		require.NoError(t, err)
		assert.Equal(t, cents{4200}, got)
	}
}

// An errgroup cancels with its first error as the cause.
func TestTheValueOfAnotherNameInACauseIsNoAnswer(t *testing.T) {
	g := newGuard(t, memstore.New())
	value := func(v string) func(context.Context) (string, error) {
		return func(context.Context) (string, error) { return v, nil }
	}
	_, err := guard.Remember(t.Context(), g.Name("alice"), time.Hour, value("alice's"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(guard.Do(ctx, g.Name("alice").Wait(0), nothing))
	got, err := guard.Remember(ctx, g.Name("bob"), time.Hour, value("bob's"))
	require.ErrorIs(t, err, context.Canceled)
	assert.Empty(t, got)
}

func TestRememberRefusesWhatCannotWork(t *testing.T) {
	g := newGuard(t, memstore.New())
	f := func(context.Context) (int, error) { return 1, nil }
	for _, call := range []func() (int, error){
		func() (int, error) { return guard.Remember[int](t.Context(), g.Name("a"), time.Minute, nil) },
		func() (int, error) { return guard.Remember(t.Context(), g.Name("a"), 0, f) },
		func() (int, error) { return guard.Remember(t.Context(), g.Name("a"), 367*24*time.Hour, f) },
		func() (int, error) { return guard.Remember(t.Context(), guard.Name{}, time.Minute, f) },
		func() (int, error) {
			return guard.Remember(t.Context(), g.With(guard.Shared()).Name("a"), time.Minute, f)
		},
	} {
		_, err := call()
		require.ErrorIs(t, err, guard.ErrInvalid)
	}
}

// A value that was found, and a period that was used up, are no refusals.
func TestObserversTellWhatIsKept(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := &recorder{}
		g := newGuard(t, memstore.New(), guard.Observe(r))
		for range 2 {
			_, err := guard.Remember(t.Context(), g.Name("value"), time.Minute, func(context.Context) (int, error) { return 1, nil })
			require.NoError(t, err)
			_, err = guard.OncePer(t.Context(), g.Name("job"), time.Hour, nothing)
			require.NoError(t, err)
		}
		ran, err := guard.Try(t.Context(), g.Name("job"), nothing)
		require.NoError(t, err)
		assert.False(t, ran)
		var results []string
		for _, o := range r.outcomes {
			results = append(results, o.Result+o.ErrorType)
		}
		assert.Equal(t, []string{"acquired", "acquired", "not_needed", "not_needed", "refused"}, results)
		require.ErrorContains(t, guard.Do(t.Context(), g.Name("job").Wait(0), nothing), "was used and stays taken for 54m0s")
	})
}

func TestAValueIsKnownRightAfterItWasMade(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, distant(), guard.ReleaseWithin(0), guard.NoWait())
		for want := range 2 {
			v, err := guard.Remember(t.Context(), g.Name("x"), time.Minute, func(context.Context) (int, error) { return want, nil })
			require.NoError(t, err)
			assert.Zero(t, v)
		}
		require.NoError(t, g.Close(t.Context()))
	})
}

// The program may end as soon as it has the value.
func TestAValueIsKeptBeforeItsCallerHasIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.ReleaseWithin(0))
		_, err := guard.Remember(t.Context(), g.Name("x"), time.Minute, func(context.Context) (int, error) { return 1, nil })
		require.NoError(t, err)
		assert.Equal(t, int32(1), store.releases.Load())
	})
}

// A result wakes the waiters one after the other, so on a slow link a short one would expire before it reached the last.
func TestRememberAsksARedlockOftenEnoughToSeeAShortResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := func(wake <-chan struct{}) int {
			store := &redlockQueue{Store: memstore.New(), wake: wake}
			g, err := guard.New(store, guard.Wait(950*time.Millisecond))
			require.NoError(t, err)
			_, err = guard.Remember(t.Context(), g.Name("x"), 400*time.Millisecond, func(context.Context) (int, error) { return 1, nil })
			require.ErrorIs(t, err, guard.ErrHeld)
			require.NoError(t, g.Close(t.Context()))
			return int(store.asked.Load())
		}
		wake := ticket.NewWake()
		assert.Equal(t, 10, requests(wake))
		ticket.DropWake(wake)
		assert.Equal(t, 1, requests(wake), "another store that notifies is not polled")
	})
}
