package guard_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/waitlimit"
)

// delayError is an outage that says whether it is a delay.
type delayError struct{ delayed bool }

func (delayError) Error() string   { return "a replica is missing" }
func (e delayError) Delayed() bool { return e.delayed }

// delaying returns a store that answers with failure until d has passed.
func delaying(d time.Duration, failure error) *faults {
	store, end := newFaults(), time.Now().Add(d)
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if time.Now().Before(end) {
			return guard.Lease{}, fmt.Errorf("%w: %w", guard.ErrUnavailable, failure)
		}
		return store.Store.Acquire(ctx, r)
	}
	return store
}

func TestTryOutlastsADelayOfTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, delaying(3500*time.Millisecond, delayError{true}), guard.AtMost(3))
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() {
				ran, err := guard.Try(t.Context(), g.Name("x"), func(context.Context) error { time.Sleep(time.Second); return nil })
				assert.NoError(t, err)
				assert.True(t, ran)
			})
		}
		calls.Wait()
	})
}

// A busy machine can hold an answer up until the limit has passed.
func TestTryOutlastsADelayThatIsReportedAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := delaying(2*time.Second, delayError{true})
		answer := store.acquire
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(1100 * time.Millisecond)
			return answer(ctx, r)
		}
		ran, err := guard.Try(t.Context(), newGuard(t, store).Name("x"), func(context.Context) error { return nil })
		require.NoError(t, err)
		assert.True(t, ran)
	})
}

func TestAStoreLearnsOnlyOfALimitThatShowsAnOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		option guard.Option
		want   time.Duration // It is 0 if the store learns of no limit.
	}{
		"no wait":         {guard.NoWait(), time.Second},
		"a wait":          {guard.Wait(5 * time.Second), 5 * time.Second},
		"a short wait":    {guard.Wait(time.Second - 1), 0},
		"only a deadline": {guard.TTL(time.Minute), 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got time.Duration
				store := newFaults()
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					if limit, ok := waitlimit.From(ctx); ok {
						got = time.Until(limit)
					}
					return store.Store.Acquire(ctx, r)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				require.NoError(t, guard.Do(ctx, newGuard(t, store, tc.option).Name("x"), func(work context.Context) error {
					_, inherited := waitlimit.From(work)
					assert.False(t, inherited, "the requests of the work have limits of their own")
					return nil
				}))
				assert.Equal(t, tc.want, got)
			})
		})
	}
}

func TestTryWaitsForNoHolderAfterADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, began := delaying(2*time.Second, delayError{true}), time.Now()
		_, err := guard.Acquire(t.Context(), newGuard(t, store.Store).Name("x"))
		require.NoError(t, err)
		ran, err := guard.Try(t.Context(), newGuard(t, store).Name("x"), func(context.Context) error { return nil })
		require.NoError(t, err)
		assert.False(t, ran)
		assert.Less(t, time.Since(began), 2500*time.Millisecond)
	})
}

func TestADelayExtendsOnlyTheLimitOfACallThatDoesNotWait(t *testing.T) {
	for name, tc := range map[string]struct {
		wait, deadline time.Duration
		delayed        bool
		want           time.Duration
	}{
		"no wait":        {0, time.Hour, true, 5 * time.Second},
		"a deadline":     {0, 2 * time.Second, true, 2 * time.Second},
		"a wait":         {2 * time.Second, time.Hour, true, 2 * time.Second},
		"another outage": {0, time.Hour, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), tc.deadline)
				defer cancel()
				g, began := newGuard(t, delaying(time.Minute, delayError{tc.delayed})), time.Now()
				_, err := guard.Acquire(ctx, g.Name("x").Wait(tc.wait))
				require.ErrorIs(t, err, guard.ErrUnavailable)
				require.ErrorContains(t, err, "a replica is missing")
				assert.Equal(t, tc.want, time.Since(began))
			})
		})
	}
}
