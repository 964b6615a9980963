package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/jitter"
)

func TestRenewalEveryThirdOfTheTTL(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var at []time.Duration
		last := time.Now()
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			at = append(at, time.Since(last))
			last = time.Now()
			return store.Store.Renew(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(30*time.Second))
		err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			time.Sleep(10 * time.Minute)
			return ctx.Err()
		})
		require.NoError(t, err)
		require.NotEmpty(t, at)
		assert.InDelta(t, 60, len(at), 7)
		for _, d := range at {
			assert.InDelta(t, 10*time.Second, d, float64(time.Second)+1)
		}
	})
}

func TestRenewalGoesOnUntilTheWorkEndsNotUntilTheCallerLeaves(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(3*time.Second))
		ctx, cancel := context.WithCancel(t.Context())
		err := guard.Do(ctx, g.Name("a"), func(ctx context.Context) error {
			cancel()
			<-ctx.Done()
			time.Sleep(time.Minute) // draining
			assert.False(t, free(t, store, "a"))
			return ctx.Err()
		})
		assert.Equal(t, context.Canceled, err, "the error of fn alone: the lease stood")
		assert.True(t, free(t, store, "a"), "released although the caller's context had ended")
	})
}

func TestOneFailedRenewalIsNotALoss(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		start := time.Now()
		var tries []time.Duration
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			tries = append(tries, time.Since(start))
			if time.Since(start) < 1800*time.Millisecond {
				return guard.Lease{}, broken()
			}
			return store.Store.Renew(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(3*time.Second))
		err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			time.Sleep(8 * time.Second)
			return ctx.Err()
		})
		require.NoError(t, err)
		for i := 1; tries[i] < 1800*time.Millisecond; i++ {
			assert.LessOrEqual(t, tries[i]-tries[i-1], 500*time.Millisecond, "tried again within half an interval")
		}
	})
}

func TestSilentRenewalIsFollowedByAnother(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			if store.renews.Load() == 1 {
				return guard.Lease{}, hang(ctx) // its reply was lost
			}
			return store.Store.Renew(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(3*time.Second))
		err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			time.Sleep(10 * time.Second)
			return ctx.Err()
		})
		require.NoError(t, err)
		require.NoError(t, g.Close(t.Context()), "the hanging renewal ended with the hold")
	})
}

type slowToWait struct{ recorder }

func (s *slowToWait) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Waiting {
		time.Sleep(4 * time.Second) // stands for a process that is not scheduled
	}
}

// A lease is lost before the work begins, and another one taken. Then the answer to a renewal
// of the first one comes.
func TestALateRenewalOfAFormerLeaseChangesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		begun := false
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			switch {
			case f.renews.Load() == 1: // its answer is 3.5 s on its way
				l, err := f.Store.Renew(ctx, l)
				time.Sleep(3500 * time.Millisecond)
				return l, err
			case !begun:
				return guard.Lease{}, hang(ctx)
			}
			return f.Store.Renew(ctx, l)
		}
		g := newGuard(t, f, guard.TTL(3*time.Second), guard.Observe(&slowToWait{}))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		time.AfterFunc(5*time.Millisecond, func() { _ = h.Release() })
		err = guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			begun = true
			time.Sleep(700 * time.Millisecond)
			return nil
		})
		assert.NoError(t, err)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, f.Store, "a"), "taken after Do and Close have returned")
	})
}

// The pause between failed renewals used to stay at a tenth of the TTL, so the last one could skip the store's return.
func TestAStoreThatIsBackHalfASecondBeforeTheEndRenewsTheLease(t *testing.T) {
	for range 50 { // The pauses are random.
		bubble(t, func(t *testing.T) {
			store := newFaults()
			lock, err := guard.Acquire(t.Context(), newGuard(t, store).Name("x"))
			require.NoError(t, err)
			server := store.Store.(*memstore.Store)
			server.SetOutage(true)
			time.Sleep(time.Until(lock.Until()) - 500*time.Millisecond)
			server.SetOutage(false)
			assert.Less(t, store.renews.Load(), int32(20), "the renewals of 20 s")
			time.Sleep(time.Minute)
			require.NoError(t, lock.Release())
		})
	}
}

// After an outage a Redlock lets one renewal probe its nodes and fails the others. Their next attempts may meet dead
// connections, and fail after the node limit.
func TestAStoreThatIsBackAfterThirteenSecondsHasTimeForTwoMoreFailures(t *testing.T) {
	defer jitter.Longest()()
	for outage := 10 * time.Second; outage <= 13*time.Second; outage += 100 * time.Millisecond {
		for firstFailure := time.Duration(0); firstFailure < 3*time.Second; firstFailure += 250 * time.Millisecond {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				var back time.Time
				failures := []time.Duration{0, time.Second}
				store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
					switch {
					case back.IsZero():
						back = time.Now().Add(outage)
						time.Sleep(firstFailure)
					case time.Now().Before(back):
					case len(failures) > 0:
						time.Sleep(failures[0])
						failures = failures[1:]
					case time.Since(back) > 10*time.Second:
						return store.Store.Renew(ctx, l)
					default:
						time.Sleep(500 * time.Millisecond) // a new connection
						return store.Store.Renew(ctx, l)
					}
					return guard.Lease{}, broken()
				}
				lock, err := guard.Acquire(t.Context(), newGuard(t, store).Name("x"))
				require.NoError(t, err)
				time.Sleep(time.Minute)
				require.NoError(t, lock.Release(), "an outage of %v whose first failure takes %v", outage, firstFailure)
			})
		}
	}
}
