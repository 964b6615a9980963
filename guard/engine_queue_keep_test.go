package guard_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// rising returns work that takes d and checks that its token is above all before.
func rising(t *testing.T, d time.Duration) func(context.Context) error {
	var mu sync.Mutex
	var last fence.Token
	return func(ctx context.Context) error {
		mu.Lock()
		assert.Greater(t, fence.From(ctx), last)
		last = fence.From(ctx)
		mu.Unlock()
		time.Sleep(d)
		return nil
	}
}

func TestAKeptNameNeedsNoRequest(t *testing.T) {
	tier.SlowUnderRace(t)
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a, b := newGuard(t, store, guard.Keep(time.Second)), newGuard(t, store.Store)
		work := rising(t, 0)
		use(t, a, 3, work)
		assert.Equal(t, int32(6), store.requests(), "a renewal stands in for the third release")
		use(t, a, 4000, work)
		assert.Equal(t, int32(6), store.requests())
		use(t, a, 60_000, work)
		assert.LessOrEqual(t, store.requests(), int32(10), "more tokens, now and then")

		start := time.Now()
		use(t, b, 1, work)
		assert.Zero(t, time.Since(start), "another process gets it at once")
		use(t, a, 3, work)
		require.NoError(t, a.Close(t.Context()))
		assert.True(t, free(t, store, "x"), "Close gives it back")
	})
}

func TestManyCallsShareAKeptName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		work := rising(t, time.Millisecond)
		use(t, a, 3, work)
		before := store.requests()
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() { use(t, a, 50, work) })
		}
		all.Wait()
		assert.LessOrEqual(t, store.requests()-before, int32(1), "in one second")
		require.NoError(t, a.Close(t.Context()))
	})
}

// Names that are not used again and again cost what they did.
func TestOtherNamesAreNotKept(t *testing.T) {
	for name, play := range map[string]func(t *testing.T, a, b *guard.Guard){
		"two processes take turns": func(t *testing.T, a, b *guard.Guard) {
			for range 20 {
				use(t, a, 1, nothing)
				use(t, b, 1, nothing)
			}
		},
		"ever new names": func(t *testing.T, a, _ *guard.Guard) {
			for i := range 40 {
				require.NoError(t, guard.Do(t.Context(), a.Name("x", strconv.Itoa(i)), nothing))
			}
		},
		"work that takes long": func(t *testing.T, a, _ *guard.Guard) {
			use(t, a, 40, rising(t, 110*time.Millisecond))
		},
		"a fair lock":         func(t *testing.T, a, _ *guard.Guard) { use(t, a.With(guard.Fair()), 40, nothing) },
		"several at a time":   func(t *testing.T, a, _ *guard.Guard) { use(t, a.With(guard.AtMost(2)), 40, nothing) },
		"it was switched off": func(t *testing.T, a, _ *guard.Guard) { use(t, a.With(guard.Keep(0)), 40, nothing) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				a, b := newGuard(t, store, guard.Keep(time.Second)), newGuard(t, store, guard.Keep(time.Second))
				play(t, a, b)
				assert.Equal(t, int32(80), store.requests())
				require.NoError(t, errors.Join(a.Close(t.Context()), b.Close(t.Context())))
			})
		})
	}
}

func TestAKeptNameIsGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		keep, ttl, after time.Duration
	}{
		"after d":              {300 * time.Millisecond, 30 * time.Second, 300 * time.Millisecond},
		"after a third of TTL": {time.Second, time.Second, 330 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				a := newGuard(t, store, guard.Keep(c.keep), guard.TTL(c.ttl))
				use(t, a, 4, nothing)
				time.Sleep(c.after - 5*time.Millisecond)
				require.Equal(t, int32(2), store.releases.Load())
				time.Sleep(10 * time.Millisecond)
				assert.Equal(t, int32(3), store.releases.Load())
				require.NoError(t, a.Close(t.Context()))
			})
		})
	}
}

// Work that begins on a kept name has what TTL promises, and others are not blocked longer
// than Keep says by a process that dies.
func TestAKeptLeaseIsShortUntilItsWorkIsLong(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second), guard.TTL(time.Minute))
		use(t, a, 4, nothing)
		_, err := store.Store.Acquire(t.Context(), guard.Request{Name: "x", Owner: "r", TTL: time.Second})
		held, ok := errors.AsType[*guard.HeldError](err)
		require.True(t, ok)
		assert.LessOrEqual(t, held.RetryIn, 5*time.Second)
		assert.True(t, held.Kept)

		use(t, a, 4, nothing) // the first one gives way
		use(t, a, 1, func(ctx context.Context) error {
			time.Sleep(250 * time.Millisecond)
			store.mode.Store(frozen)
			time.Sleep(50 * time.Second)
			store.mode.Store(passes)
			return ctx.Err()
		})
		require.NoError(t, a.Close(t.Context()))
	})
}

// A name that is used again after it was given up costs a request more each third time at most.
func TestKeepCostsLittleWhereItIsOfNoUse(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(100*time.Millisecond))
		for range 30 {
			use(t, a, 1, nothing)
			time.Sleep(200 * time.Millisecond)
		}
		assert.LessOrEqual(t, store.requests(), int32(70))
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestWithTooManyNamesSomeAreKept(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		const names = 1100
		for range 10 {
			for i := range names {
				require.NoError(t, guard.Do(t.Context(), a.Name("x", strconv.Itoa(i)), nothing))
			}
		}
		assert.Less(t, store.requests(), int32(15*names), "without Keep each call needs two")
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestObserversSeeEachUseOfAKeptName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var seen recorder
		a := newGuard(t, newFaults(), guard.Keep(time.Second), guard.Observe(&seen))
		use(t, a, 5, nothing)
		require.Len(t, seen.outcomes, 5)
		for i, o := range seen.outcomes {
			assert.Equal(t, guard.ResultAcquired, o.Result)
			assert.Equal(t, map[bool]int{true: 1, false: 0}[i < 3], o.Attempts)
			assert.NotZero(t, o.Token)
		}
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestAThousandNamesAreKeptAtMost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		for i := range 3000 {
			for range 3 {
				require.NoError(t, guard.Do(t.Context(), a.Name("x", strconv.Itoa(i)), nothing))
			}
		}
		n := 0
		require.NoError(t, store.Store.(guard.Inspector).List(t.Context(), func(guard.State) bool { n++; return true }))
		assert.LessOrEqual(t, n, 1024)
		assert.Greater(t, n, 900)
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestTheLastCallSaysHowLongANameIsKept(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 4, nothing)
		time.Sleep(time.Millisecond) // it has set its timer
		use(t, a.With(guard.Keep(10*time.Millisecond)), 1, nothing)
		releases := store.releases.Load()
		time.Sleep(11 * time.Millisecond)
		assert.Equal(t, releases+1, store.releases.Load())
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestACallWithoutKeepNeverBeginsOnAKeptLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newWipeable()
		g := newGuard(t, store)
		defer g.Close(t.Context())
		for range 5 {
			require.NoError(t, guard.Do(t.Context(), g.With(guard.Keep(time.Second)).Name("x"), nothing))
		}
		kept, _, _ := store.now.Swap(memstore.New()).Inspect(t.Context(), "x")
		require.Len(t, kept, 1)
		rival(t, store, "x", time.Minute)
		ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
		require.NoError(t, err)
		assert.False(t, ran)
	})
}
