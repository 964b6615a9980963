package guard_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

func TestEveryErrorTellsItsType(t *testing.T) {
	for want, err := range map[string]error{
		"contended": &guard.HeldError{}, "lost": &guard.LostError{},
		"unavailable": guard.ErrUnavailable, "nested": guard.ErrNested, "closed": guard.ErrClosed,
		"unsupported": guard.ErrUnsupported, "invalid": guard.ErrInvalid,
	} {
		var typed interface{ ErrorType() string }
		require.ErrorAs(t, fmt.Errorf("deep: %w", err), &typed)
		assert.Equal(t, want, typed.ErrorType())
	}
	held := &guard.HeldError{Name: "a", Holder: "web-1", RetryIn: 2 * time.Second, Waited: time.Second}
	assert.Equal(t, `guard: "a" is held by "web-1", 2s of its lease left, waited 1s`, held.Error())
	assert.Contains(t, (&guard.HeldError{Foreign: true}).Error(), "another program's value")
	assert.NotErrorIs(t, held, guard.ErrUnavailable)
	assert.NotErrorIs(t, guard.ErrUnavailable, guard.ErrHeld)
}

func TestErrorOfTheContextIsNotDoubled(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, guard.ErrLost }
		g := newGuard(t, store, guard.TTL(time.Second))
		err := guard.Do(t.Context(), g.Name("a"), untilDone)
		_, isLost := err.(*guard.LostError) //nolint:errorlint // it must be the very error
		assert.True(t, isLost, "%v", err)
	})
}

// The work ran, so its loss must not look like a lock that was not acquired, nor like
// the end of a context that never ended.
func TestALossMatchesNothingElse(t *testing.T) {
	for _, failure := range []error{broken(), context.DeadlineExceeded, context.Canceled, guard.ErrHeld} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, failure }
			err := guard.Do(t.Context(), newGuard(t, store, guard.TTL(time.Second)).Name("a"), untilDone)
			require.ErrorIs(t, err, guard.ErrLost)
			assert.NotErrorIs(t, err, failure)
			lost, _ := errors.AsType[*guard.LostError](err)
			assert.ErrorIs(t, lost.Err, failure)
		})
	}
}

func TestHeldAndEndedContextMatchesBoth(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		rival(t, store, "a", time.Hour)
		ctx, cancel := context.WithTimeoutCause(t.Context(), 300*time.Millisecond, errWork)
		defer cancel()
		start := time.Now()
		err := guard.Do(ctx, g.Name("a"), nothing)
		assert.Equal(t, 300*time.Millisecond, time.Since(start))
		for _, want := range []error{guard.ErrHeld, context.DeadlineExceeded, errWork} {
			require.ErrorIs(t, err, want)
		}
		ran, err := guard.Try(ctx, g.Name("a"), nothing)
		assert.False(t, ran)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, g.Close(t.Context()))
	})
}

// And not what was left when the call began to wait.
func TestRetryAfterIsWhatIsLeftNow(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		rival(t, store, "a", 30*time.Second)
		g := newGuard(t, store)
		err := guard.Do(t.Context(), g.Name("a").Wait(25*time.Second), nothing)
		var held *guard.HeldError
		require.ErrorAs(t, err, &held)
		t.Log(err)
		assert.Equal(t, 5*time.Second, held.RetryIn)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The outcome of work whose lease was lost is unknown: it may have charged somebody.
func TestWorkIsNotRepeatedAfterALoss(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New(), guard.MaxHold(time.Second))
		runs := 0
		err := retry.Do(t.Context(), retry.Default, func(ctx context.Context) error {
			return guard.Do(ctx, g.Name("a"), func(ctx context.Context) error { runs++; <-ctx.Done(); return nil })
		})
		require.ErrorIs(t, err, guard.ErrLost)
		assert.Equal(t, 1, runs)
	})
}

// What is left of the holder's lease says nothing about when the holder leaves.
func TestARepeatedTryComesSoonAfterTheHolderHasLeft(t *testing.T) {
	for name, policy := range map[string]retry.Policy{
		"without a limit": retry.Constant(10 * time.Millisecond),
		"for 5 s":         retry.Constant(10 * time.Millisecond).Elapsed(5 * time.Second),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := memstore.New()
				here, there := newGuard(t, store), newGuard(t, store, guard.NoWait())
				held, err := guard.Acquire(t.Context(), here.Name("a"))
				require.NoError(t, err)
				time.AfterFunc(100*time.Millisecond, func() { _ = held.Release() })
				start := time.Now()
				require.NoError(t, retry.Do(t.Context(), policy, func(ctx context.Context) error {
					return guard.Do(ctx, there.Name("a"), nothing)
				}))
				assert.LessOrEqual(t, time.Since(start), 110*time.Millisecond)
				require.NoError(t, here.Close(t.Context()))
			})
		})
	}
}

func TestWhatCannotWorkIsNotRepeated(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g, closed := newGuard(t, memstore.New()), newGuard(t, memstore.New())
		require.NoError(t, closed.Close(t.Context()))
		held, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		unsupported := newFaults()
		unsupported.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			return guard.Lease{}, guard.ErrUnsupported
		}
		for _, tc := range []struct {
			want error
			name guard.Name
		}{
			{guard.ErrClosed, closed.Name("a")},
			{guard.ErrInvalid, g.Name("")},
			{guard.ErrNested, g.Name("a")},
			{guard.ErrUnsupported, newGuard(t, unsupported).Name("a")},
		} {
			attempts := 0
			err := retry.Do(held.Context(), retry.Default, func(ctx context.Context) error {
				attempts++
				return guard.Do(ctx, tc.name, nothing)
			})
			require.ErrorIs(t, err, tc.want)
			assert.Equal(t, 1, attempts, tc.want)
		}
		require.NoError(t, held.Release())
	})
}
