package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

func TestWaitingHasItsOwnLimit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(100*time.Millisecond))
		rival(t, store, "a", time.Hour)
		limited := g.Class("x", guard.Wait(7*time.Second))
		for _, tc := range []struct {
			n    guard.Name
			want time.Duration
		}{
			{g.Name("a").Wait(5 * time.Second), 5 * time.Second},
			{g.Name("a").Wait(5 * time.Second).Wait(time.Minute), 5 * time.Second},
			{g.Name("a").Wait(-1), 0},
		} {
			start := time.Now()
			err := guard.Do(t.Context(), tc.n, nothing)
			assert.Equal(t, tc.want, time.Since(start))
			var held *guard.HeldError
			require.ErrorAs(t, err, &held)
			assert.Equal(t, tc.want, held.Waited)
			assert.Equal(t, "rival", held.Holder)
			assert.Nil(t, held.Wake)
			require.NotErrorIs(t, err, context.DeadlineExceeded)
		}
		rival(t, store, "x/a", time.Hour)
		start := time.Now()
		require.ErrorIs(t, guard.Do(t.Context(), limited.Name("a").Wait(time.Minute), nothing), guard.ErrHeld)
		assert.Equal(t, 7*time.Second, time.Since(start), "Name.Wait does not lengthen the policy's limit")
		require.NoError(t, g.Close(t.Context()))
	})
}

// These are the limits of a wait in docs/locks.md, and the form for redsync in docs/moving.md.
func TestWhatEndsAWait(t *testing.T) {
	const (
		s        = time.Second
		notEnded = time.Duration(-1) // The call gets the lock when the holder's lease ends, after an hour.
		slowEnds = time.Minute + time.Millisecond
	)
	slow := retry.Constant(time.Minute).Attempts(2)
	for name, row := range map[string]struct {
		options                        []guard.Option
		deadline                       time.Duration
		held, polled, refusing, silent time.Duration
	}{
		"none":       {nil, 0, notEnded, notEnded, 30 * s, 30 * s},
		"Wait":       {[]guard.Option{guard.Wait(50 * s)}, 0, 50 * s, 50 * s, 50 * s, 50 * s},
		"a deadline": {nil, 50 * s, 50 * s, 50 * s, 50 * s, 50 * s},
		"NoWait":     {[]guard.Option{guard.NoWait()}, 0, 0, 0, 0, s},
		"WaitBy":     {[]guard.Option{guard.WaitBy(slow)}, 0, slowEnds, slowEnds, slowEnds, slowEnds + 20*s},
		"Backoff":    {[]guard.Option{guard.Backoff(threeTries)}, 0, notEnded, notEnded, threeTriesTake, 30 * s},
		"WaitBy and Backoff": {
			[]guard.Option{guard.WaitBy(slow), guard.Backoff(threeTries)}, 0, slowEnds, slowEnds, threeTriesTake, 30 * s,
		},
		"the form for redsync": {
			[]guard.Option{guard.WaitBy(retry.Constant(s / 10).Attempts(32)), guard.Wait(32*s/10 + s)},
			0, 3131 * time.Millisecond, 3131 * time.Millisecond, 3131 * time.Millisecond, 4200 * time.Millisecond,
		},
	} {
		for situation, column := range map[string]struct {
			prepare func(*faults)
			want    error
			after   time.Duration
		}{
			"held":     {func(*faults) {}, guard.ErrHeld, row.held},
			"polled":   {poll, guard.ErrHeld, row.polled},
			"refusing": {func(f *faults) { f.mode.Store(refuses) }, guard.ErrUnavailable, row.refusing},
			"silent":   {func(f *faults) { f.mode.Store(frozen) }, guard.ErrUnavailable, row.silent},
		} {
			t.Run(name+", "+situation, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := newFaults()
					rival(t, store, "a", time.Hour)
					column.prepare(store)
					g := newGuard(t, store, row.options...)
					switch {
					case row.deadline > 0:
						limitedCalls["deadline"](t, g.Name("a"), row.deadline).is(t, column.want, column.after)
					case column.after == notEnded:
						require.NoError(t, (<-startCall(t, g.Name("a"))).err)
					default:
						(<-startCall(t, g.Name("a"))).is(t, column.want, column.after)
					}
					store.mode.Store(passes)
					time.Sleep(time.Minute)
					require.NoError(t, g.Close(t.Context()))
				})
			})
		}
	}
}

func TestALimitOfTheBackoffDoesNotEndAWaitInTheQueue(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		twice := retry.From(func() backoff.BackOff { return backoff.WithMaxRetries(backoff.NewConstantBackOff(time.Second), 1) })
		g := newGuard(t, store, guard.Backoff(twice), guard.Wait(time.Minute))
		rival(t, store, "a", time.Hour)
		start := time.Now()
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrHeld)
		assert.Equal(t, time.Minute, time.Since(start))
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestALiteralOfBackoffEndsAWaitAtItsMaxElapsedTime(t *testing.T) {
	literal := func() backoff.BackOff {
		return &backoff.ExponentialBackOff{
			InitialInterval: 200 * time.Millisecond, Multiplier: 1, MaxInterval: time.Second, MaxElapsedTime: 500 * time.Millisecond,
		}
	}
	for _, policy := range []retry.Policy{retry.From(literal), func() retry.Backoff { return literal() }} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			rival(t, store, "a", time.Hour)
			g := newGuard(t, store, guard.WaitBy(policy), guard.Wait(time.Minute))
			(<-startCall(t, g.Name("a"))).is(t, guard.ErrHeld, 402*time.Millisecond)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestDeadServiceIsGivenThirtySecondsWithoutADeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, broken() }
		store.release = func(context.Context, guard.Lease) error { return broken() }
		g := newGuard(t, store, guard.TTL(time.Second))
		start := time.Now()
		err := guard.Do(t.Context(), g.Name("a"), nothing)
		assert.InDelta(t, 30*time.Second, time.Since(start), float64(300*time.Millisecond))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorIs(t, err, errNetwork)
		require.NotErrorIs(t, err, guard.ErrHeld)
		assert.LessOrEqual(t, store.acquires.Load(), int32(300), "at most ten a second")

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		start = time.Now()
		err = guard.Do(ctx, g.Name("a"), nothing)
		assert.Equal(t, 2*time.Second, time.Since(start))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		start = time.Now()
		err = guard.Do(t.Context(), g.Name("a").Wait(3*time.Second), nothing)
		assert.Equal(t, 3*time.Second, time.Since(start))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		start = time.Now()
		err = g.Close(t.Context())
		assert.LessOrEqual(t, time.Since(start), 2*time.Second)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, `["a"]`, "it may have been granted, and nobody can tell")
	})
}

func TestEachCallGivesADeadStoreThirtySecondsOfItsOwn(t *testing.T) {
	for _, mode := range []int32{refuses, frozen} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.mode.Store(mode)
			g := newGuard(t, store)
			first := startCall(t, g.Name("a"))
			time.Sleep(29 * time.Second)
			(<-startCall(t, g.Name("a"))).is(t, guard.ErrUnavailable, 30*time.Second)
			(<-first).is(t, guard.ErrUnavailable, 30*time.Second)
			store.mode.Store(passes)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestWaitByReplacesTheThirtySecondsForAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, slow := newFaults(), retry.Constant(time.Minute).Attempts(2)
		store.mode.Store(refuses)
		g := newGuard(t, store, guard.WaitBy(slow))
		(<-startCall(t, g.Name("a"))).is(t, guard.ErrUnavailable, time.Minute+time.Millisecond)
		(<-startCall(t, g.With(guard.Backoff(slow)).Name("a"))).is(t, guard.ErrUnavailable, 30*time.Second)
		store.mode.Store(passes)
		require.NoError(t, g.Close(t.Context()))
	})
}
