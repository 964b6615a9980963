package guard_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// takeAway ends the lease of whoever has the name, as an operator does. It learns the token from
// Inspect, because a refused Acquire would itself make the holder release a kept lease.
func takeAway(t *testing.T, store guard.Store, name string) {
	t.Helper()
	inspector, ok := store.(guard.Inspector)
	require.True(t, ok)
	holders, _, err := inspector.Inspect(t.Context(), name)
	require.NoError(t, err)
	require.Len(t, holders, 1)
	require.NoError(t, inspector.Break(t.Context(), name, holders[0].Token))
}

func TestAKeptLeaseThatIsGoneIsNotUsedForLong(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 4, nothing)
		takeAway(t, store.Store, "x")
		before := store.acquires.Load()
		time.Sleep(time.Millisecond)
		use(t, a, 1, nothing)
		assert.Equal(t, before+1, store.acquires.Load(), "it was told")
		require.NoError(t, a.Close(t.Context()))
	})
}

// The calls have returned nil by then: only observers can be told.
func TestObserversHearThatAKeptLeaseWasLost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var seen recorder
		a := newGuard(t, guard.Stack(store, func(s guard.Store) guard.Store { return deaf{s} }), guard.Keep(time.Second), guard.Observe(&seen))
		use(t, a, 4, nothing)
		takeAway(t, store.Store, "x")
		use(t, a, 1, nothing)
		require.NoError(t, a.Close(t.Context()))
		last := seen.events[len(seen.events)-1]
		assert.Equal(t, guard.Lost, last.Kind)
		assert.Equal(t, seen.outcomes[4].Token, last.Token)
		assert.ErrorIs(t, last.Err, guard.ErrLost)
	})
}

// A renewal that was not confirmed gives no tokens, and the name goes back.
func TestANameIsKeptOnlyIfTheStoreConfirmsIt(t *testing.T) {
	for name, arrives := range map[string]bool{"the request is lost": false, "the answer is lost": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
					if arrives {
						_, _ = store.Store.Renew(ctx, l)
					}
					return guard.Lease{}, broken()
				}
				a, b := newGuard(t, store, guard.Keep(time.Second)), newGuard(t, store.Store)
				work := rising(t, 0)
				for range 10 {
					use(t, a, 100, work)
					use(t, b, 1, work)
				}
				assert.Equal(t, int32(1000), store.acquires.Load())
				require.NoError(t, a.Close(t.Context()))
			})
		})
	}
}

func TestAnAnswerAfterTheEndOfALeaseKeepsNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			l, err := store.Store.Renew(ctx, l)
			time.Sleep(6 * time.Second)
			l.Until = l.Until.Add(6 * time.Second) // as if a later copy of the request had been answered
			return l, err
		}
		a := newGuard(t, store, guard.Keep(time.Second), guard.ReleaseWithin(time.Minute))
		use(t, a, 4, nothing)
		assert.Equal(t, int32(4), store.acquires.Load())
		require.NoError(t, a.Close(t.Context()))
	})
}

// The lease ends by when it was confirmed, however often it is used.
func TestAKeptLeaseGetsNoOlderByBeingUsed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 3, nothing)
		store.mode.Store(refuses)
		confirmed := time.Now()
		use(t, a, 16, rising(t, 99*time.Millisecond))
		err := guard.Do(t.Context(), a.Name("x"), untilDone)
		require.ErrorIs(t, err, guard.ErrLost)
		assert.Less(t, time.Since(confirmed), 5*time.Second)
		store.mode.Store(passes)
		require.NoError(t, a.Close(t.Context()))
	})
}

// A storage that has seen a higher token refuses all lower ones, so the next grant has to be above.
func TestAKeptLeaseGoesBackIfItsTokenIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 4, nothing)
		var seen fence.Token
		use(t, a, 1, func(ctx context.Context) error {
			seen = fence.From(ctx) + 100_000_000
			_ = fence.Report(ctx, &fence.StaleError{Name: "x", Presented: fence.From(ctx), Seen: seen})
			return nil
		})
		use(t, a, 1, func(ctx context.Context) error {
			assert.Greater(t, fence.From(ctx), seen)
			return nil
		})
		require.NoError(t, a.Close(t.Context()))
	})
}

// cannotTell is a store that knows nothing of names that are kept, as pgstore does.
type cannotTell struct{ guard.Store }

func (s cannotTell) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Keep = false
	return s.Store.Acquire(ctx, r)
}

// An outage ends work on a name that was used again and again no sooner than other work, unless it
// begins with it: see TestAKeptLeaseIsShortUntilItsWorkIsLong.
func TestKeepTakesNothingFromALease(t *testing.T) {
	for name, c := range map[string]struct {
		layer        guard.Layer
		ttl, at, out time.Duration
	}{
		"a store that cannot tell":      {func(s guard.Store) guard.Store { return cannotTell{s} }, 30 * time.Second, 0, 10 * time.Second},
		"a TTL of little more than 5 s": {nil, 9500 * time.Millisecond, 2900 * time.Millisecond, 2500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				a := newGuard(t, guard.Stack(store, c.layer), guard.Keep(time.Second), guard.TTL(c.ttl))
				use(t, a, 5, nothing)
				use(t, a, 1, func(ctx context.Context) error {
					time.Sleep(c.at)
					store.mode.Store(refuses)
					time.Sleep(c.out)
					store.mode.Store(passes)
					time.Sleep(time.Second)
					return ctx.Err()
				})
				require.NoError(t, a.Close(t.Context()))
			})
		})
	}
}

func TestALayerThatExitsWhileANameIsKeptCostsOneCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 2, nothing)
		store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { runtime.Goexit(); return guard.Lease{}, nil }
		var call sync.WaitGroup
		call.Go(func() { _ = guard.Do(t.Context(), a.Name("x"), nothing) })
		call.Wait()
		store.renew = nil
		use(t, a, 1, nothing)
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestAKeptNameThatCannotBeReleasedDoesNotHoldUpItsProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second), guard.TTL(time.Second), guard.ReleaseWithin(time.Minute))
		use(t, a, 4, nothing)
		store.mode.Store(frozen)
		time.Sleep(5 * time.Second) // the lease is over
		start := time.Now()
		err := guard.Do(t.Context(), a.Name("x"), nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.LessOrEqual(t, time.Since(start), 32*time.Second)
		store.mode.Store(passes)
		_ = a.Close(t.Context())
		time.Sleep(time.Minute)
	})
}

// An uncaught panic ends the process, which would block the name.
func TestAPanicKeepsNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 5, nothing)
		assert.Panics(t, func() {
			_ = guard.Do(t.Context(), a.Name("x"), func(context.Context) error { panic("x") })
		})
		assert.True(t, free(t, store.Store, "x"))
		require.NoError(t, a.Close(t.Context()))
	})
}

// An observer exits after the lease went on to the next call: it must not be released under that.
func TestAnObserverThatExitsReleasesNothingThatWasHandedOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			time.Sleep(10 * time.Millisecond)
			return store.Store.Renew(ctx, l)
		}
		a := newGuard(t, store, guard.Keep(time.Second), guard.Observe(&exits{kind: guard.HandedOn}))
		b := newGuard(t, store)
		use(t, a, 2, nothing)
		go func() { _ = guard.Do(t.Context(), a.Name("x"), nothing) }() // renews for 10 ms, to keep the name
		time.Sleep(5 * time.Millisecond)
		var inside atomic.Int32
		work := func(ctx context.Context) error {
			assert.Equal(t, int32(1), inside.Add(1), "holders")
			time.Sleep(50 * time.Millisecond)
			inside.Add(-1)
			return ctx.Err()
		}
		var all sync.WaitGroup
		all.Go(func() { assert.NoError(t, guard.Do(t.Context(), a.Name("x"), work)) })
		time.Sleep(10 * time.Millisecond)
		all.Go(func() { assert.NoError(t, guard.Do(t.Context(), b.Name("x"), work)) })
		all.Wait()
		require.NoError(t, a.Close(t.Context()))
	})
}
