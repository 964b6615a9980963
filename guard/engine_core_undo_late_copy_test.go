package guard_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/retry"
)

// repeating is a store that has sent each refused request twice. The originals arrive with deliver.
type repeating struct {
	*faults
	mu        sync.Mutex
	originals []guard.Request
}

func newRepeating() *repeating {
	s := &repeating{faults: newFaults()}
	s.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		time.Sleep(time.Millisecond)
		r.Queue = false // A position in the queue would be released anyway.
		l, err := s.Store.Acquire(ctx, r)
		if errors.Is(err, guard.ErrHeld) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.originals = append(s.originals, r)
		}
		return l, storekit.MaybeGranted(err)
	}
	return s
}

// deliver returns how many of the originals the store has granted.
func (s *repeating) deliver(t *testing.T) (granted int) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	require.NotEmpty(t, s.originals)
	for _, r := range s.originals {
		if _, err := s.Store.Acquire(t.Context(), r); err == nil {
			granted++
		}
	}
	return granted
}

func TestACallThatGivesUpAbandonsAnOwnerWhoseCopyWasRefused(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Second} {
		bubble(t, func(t *testing.T) {
			store := newRepeating()
			g, holder := newGuard(t, store), rival(t, store.Store, "x", time.Minute)
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("x").Wait(wait), nothing), guard.ErrHeld)
			require.NoError(t, g.Close(t.Context()))
			require.NoError(t, store.Store.Release(t.Context(), holder))
			assert.Zero(t, store.deliver(t), "Wait(%v)", wait)
		})
	}
}

func TestAWaiterTakesOverTheLeaseOfItsLateRequest(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newRepeating()
		g, holder := newGuard(t, store, guard.WaitBy(retry.Constant(time.Second))), rival(t, store.Store, "x", time.Minute)
		done := make(chan error)
		go func() { done <- guard.Do(t.Context(), g.Name("x").Wait(5*time.Second), nothing) }()
		time.Sleep(time.Second / 2)
		require.NoError(t, store.Store.Release(t.Context(), holder))
		require.Equal(t, 1, store.deliver(t))
		require.NoError(t, <-done)
		assert.True(t, free(t, store.Store, "x"))
	})
}

func TestOnlyTheRefusalOfACopyCostsARelease(t *testing.T) {
	for _, tc := range []struct {
		answer   error
		releases int32
	}{
		{&guard.HeldError{}, 0},
		{guard.ErrHeld, 0},
		{storekit.NeverSent(broken()), 0},
		{storekit.MaybeGranted(&guard.HeldError{}), 1},
		{storekit.MaybeGranted(guard.ErrHeld), 1},
		{storekit.MaybeGranted(storekit.NeverSent(broken())), 1},
	} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, tc.answer }
			g := newGuard(t, store)
			require.Error(t, guard.Do(t.Context(), g.Name("x").Wait(0), nothing))
			require.NoError(t, g.Close(t.Context()))
			assert.Equal(t, tc.releases, store.releases.Load(), "%#v", tc.answer)
		})
	}
}

func TestABatchOfPermitsAbandonsTheOwnersWhoseCopiesWereRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newRepeating()
		g := newGuard(t, store, guard.AtMost(10))
		var all sync.WaitGroup
		for range 30 {
			all.Go(func() {
				_ = guard.Do(t.Context(), g.Name("x").Wait(time.Second), func(context.Context) error {
					time.Sleep(2 * time.Second)
					return nil
				})
			})
		}
		all.Wait()
		require.NoError(t, g.Close(t.Context()))
		assert.Zero(t, store.deliver(t))
	})
}

// After a lost answer, Remember asks for the name to see whether its result was stored.
func TestRememberAbandonsTheRequestThatConfirmsItsResult(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newRepeating()
		store.release = func(ctx context.Context, l guard.Lease) error {
			err := store.Store.Release(ctx, l)
			if store.releases.Load() == 1 {
				return broken()
			}
			return err
		}
		g := newGuard(t, store)
		_, err := guard.Remember(t.Context(), g.Name("x"), time.Second, func(context.Context) (int, error) { return 7, nil })
		require.NoError(t, err)
		time.Sleep(2 * time.Second)
		assert.Zero(t, store.deliver(t))
	})
}

// A proxy answers each request for its dead shard with an error, which leaves the outcome unknown.
func TestTheOwnersOfADeadShardDoNotHoldUpOtherReleases(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newRepeating()
		healthy := store.acquire
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if r.Name == "dead" {
				return guard.Lease{}, broken()
			}
			return healthy(ctx, r)
		}
		store.release = func(ctx context.Context, l guard.Lease) error {
			if l.Name == "dead" {
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		g, holder := newGuard(t, store), rival(t, store.Store, "x", time.Minute)
		for i := range 200 {
			if i == 100 {
				require.ErrorIs(t, guard.Do(t.Context(), g.Name("x").Wait(0), nothing), guard.ErrHeld)
			}
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("dead").Wait(0), nothing), guard.ErrUnavailable)
			time.Sleep(50 * time.Millisecond)
		}
		require.NoError(t, store.Store.Release(t.Context(), holder))
		assert.Zero(t, store.deliver(t))
		assert.Less(t, store.releases.Load(), int32(20), "the dead shard gets about one release a second")
		require.ErrorContains(t, g.Close(t.Context()), `["dead"]`)
	})
}

// expectant is a store that may or may not expect a late request for each owner.
type expectant struct {
	*faults
	expects bool
}

func (s expectant) MayGrantLate(string) bool { return s.expects }

func TestAnExpiredLeaseIsReleasedOnlyIfALateRequestIsExpected(t *testing.T) {
	for expects, want := range map[bool]error{true: guard.ErrLost, false: nil} {
		bubble(t, func(t *testing.T) {
			store := expectant{newFaults(), expects}
			var original guard.Request
			store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				original = r
				return store.Store.Acquire(ctx, r)
			}
			g := newGuard(t, store, guard.TTL(10*time.Second))
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
				store.mode.Store(refuses)
				return nil
			}))
			time.Sleep(30 * time.Second)
			store.mode.Store(passes)
			time.Sleep(2 * time.Second)

			_, err := store.Store.Acquire(t.Context(), original)
			assert.ErrorIs(t, err, want, "the store expects a late request: %v", expects)
		})
	}
}

// The lease of a run lasts for the whole cool-down, so it has not expired when its TTL is over.
func TestAReleaseAfterAnOutageKeepsTheCoolDownOfARun(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := expectant{newFaults(), true}
		n := newGuard(t, store).Name("job")
		ran, _ := guard.OncePer(t.Context(), n, 24*time.Hour, func(context.Context) error {
			store.mode.Store(refuses)
			return nil
		})
		require.True(t, ran)
		time.Sleep(5 * time.Minute)
		store.mode.Store(passes)
		time.Sleep(time.Minute)
		assert.False(t, ranNow(t, n, 24*time.Hour))
	})
}

func TestCloseReportsALateRequestOnlyWhileItMayArrive(t *testing.T) {
	for outage, want := range map[time.Duration]error{15 * time.Minute: guard.ErrUnavailable, 16 * time.Minute: nil} {
		bubble(t, func(t *testing.T) {
			store := expectant{newFaults(), true}
			g, err := guard.New(store)
			require.NoError(t, err)
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
				store.mode.Store(refuses)
				return nil
			}))
			time.Sleep(outage)
			assert.ErrorIs(t, g.Close(t.Context()), want, "after %v", outage)
		})
	}
}
