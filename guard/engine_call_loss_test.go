package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestLossEndsTheWorkAtOnce(t *testing.T) {
	for _, tc := range []struct {
		name   string
		steal  func(t *testing.T, store guard.Store, l guard.Lease)
		reason string
	}{
		{"gone", func(t *testing.T, store guard.Store, l guard.Lease) {
			require.NoError(t, store.Release(t.Context(), l))
		}, guard.LostGone},
		{"taken", func(t *testing.T, store guard.Store, l guard.Lease) {
			require.NoError(t, store.Release(t.Context(), l))
			rival(t, store, "a", time.Hour)
		}, guard.LostTaken},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				var lease guard.Lease
				store.acquire = func(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
					lease, err = store.Store.Acquire(ctx, r)
					return lease, err
				}
				g := newGuard(t, store, guard.TTL(3*time.Second))
				start := time.Now()
				v, err := guard.Value(t.Context(), g.Name("a"), func(ctx context.Context) (int, error) {
					tc.steal(t, store.Store, lease)
					err := untilDone(ctx)
					assert.InDelta(t, time.Second, time.Since(start), float64(101*time.Millisecond), "at the next renewal")
					assert.False(t, guard.Holds(ctx, g.Name("a")))
					assert.ErrorIs(t, err, guard.ErrLost)
					return 7, nil
				})
				var lost *guard.LostError
				require.ErrorAs(t, err, &lost)
				assert.Equal(t, tc.reason, lost.Reason)
				assert.Equal(t, lease.Token, lost.Token)
				assert.Equal(t, 7, v, "the value comes with the loss")
				require.NoError(t, g.Close(t.Context()))
				assert.Equal(t, tc.reason == guard.LostGone, free(t, store.Store, "a"), "a rival's lease is not touched")
			})
		})
	}
}

func TestWorkEndsAtTheLocalDeadlineWhenNoAnswerComes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, _ guard.Lease) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		g := newGuard(t, store, guard.TTL(10*time.Second))
		start := time.Now()
		err := guard.Do(t.Context(), g.Name("a"), untilDone)
		assert.Equal(t, 9900*time.Millisecond, time.Since(start), "TTL less 1 %, from before the request")
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		assert.Equal(t, guard.LostDeadline, lost.Reason)
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestDeadlineCountsFromBeforeTheRequest(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			sent := time.Now()
			time.Sleep(4 * time.Second)
			l, err := store.Store.Acquire(ctx, r)
			l.Since, l.Until = sent, guard.Until(sent, r.TTL)
			return l, err
		}
		store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, broken() }
		g := newGuard(t, store, guard.TTL(10*time.Second))
		start := time.Now()
		err := guard.Do(t.Context(), g.Name("a"), untilDone)
		assert.Equal(t, 9900*time.Millisecond, time.Since(start))
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		assert.ErrorIs(t, lost.Err, errNetwork, "what renewals failed with")
		assert.NotErrorIs(t, err, guard.ErrUnavailable, "the work ran, which that would deny")
	})
}

func TestAnswerAfterTheDeadlineDoesNotResurrect(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			l, err := store.Store.Renew(ctx, l)
			time.Sleep(5 * time.Second) // longer than the lease
			return l, err
		}
		g := newGuard(t, store, guard.TTL(3*time.Second))
		err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			time.Sleep(2970*time.Millisecond - 1)
			assert.NoError(t, ctx.Err())
			time.Sleep(time.Nanosecond)
			synctest.Wait()
			assert.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
			time.Sleep(10 * time.Second)
			assert.False(t, guard.Holds(ctx, g.Name("a")))
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestGatesReadTheClockNotATimer(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, broken() }
		g := newGuard(t, store, guard.TTL(time.Second))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		assert.True(t, guard.Holds(h.Context(), g.Name("a")))
		time.Sleep(990 * time.Millisecond)
		assert.False(t, guard.Holds(h.Context(), g.Name("a")), "at the deadline itself, whichever timer runs first")
		assert.ErrorIs(t, context.Cause(h.Context()), guard.ErrLost)
		assert.ErrorIs(t, h.Release(), guard.ErrLost)
	})
}

func TestMaxHoldEndsTheWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(time.Second), guard.MaxHold(3*time.Second))
		start := time.Now()
		err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			<-ctx.Done()
			assert.Equal(t, 3*time.Second, time.Since(start))
			renewals := store.renews.Load()
			time.Sleep(time.Second)
			assert.Equal(t, renewals, store.renews.Load(), "renewal ended")
			assert.True(t, free(t, store, "a"), "one TTL later the name is free although the work goes on")
			return nil
		})
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		assert.Equal(t, guard.LostMaxHold, lost.Reason)
	})
}

// The first copy of a release did its work and its answer was lost; somebody
// else has the name by the time of the second.
func TestReleaseAnsweredByAnEarlierCopyIsNoLoss(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			err := store.Store.Release(ctx, l)
			if store.releases.Load() == 1 {
				rival(t, store.Store, "a", time.Hour)
				return hang(ctx)
			}
			return err
		}
		g := newGuard(t, store)
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.Equal(t, 505*time.Millisecond, time.Since(start), "a quarter of ReleaseWithin, then again")
	})
}

// misreporting is a store with faults, whose view of a holder a test can change.
type misreporting struct {
	*faults
	guard.Inspector
	show      func(context.Context, *guard.State)
	tolerance time.Duration
}

func newMisreporting() *misreporting {
	store := memstore.New()
	return &misreporting{faults: &faults{Store: store}, Inspector: store}
}

func (s *misreporting) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	holders, queue, err = s.Inspector.Inspect(ctx, name)
	if s.show != nil {
		s.show(ctx, &holders[0])
	}
	return holders, queue, err
}

func (s *misreporting) AgeTolerance() time.Duration { return s.tolerance }

func TestALateReleaseReportsAHolderWhoCameInBeforeIt(t *testing.T) {
	for title, tc := range map[string]struct {
		ttl      time.Duration
		repeated bool
	}{
		"it is repeated":              {ttl: time.Minute, repeated: true},
		"it arrives after the expiry": {ttl: 300 * time.Millisecond},
	} {
		t.Run(title, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				s, seen := newMisreporting(), &recorder{}
				s.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					l, err := s.Store.Acquire(ctx, r)
					require.NoError(t, s.Store.Release(ctx, l)) // The store loses the lease.
					return l, err
				}
				s.release = func(ctx context.Context, l guard.Lease) error {
					if tc.repeated && s.releases.Load() == 1 {
						return hang(ctx)
					}
					time.Sleep(400 * time.Millisecond)
					return s.Store.Release(ctx, l)
				}
				err := guard.Do(t.Context(), newGuard(t, s, guard.TTL(tc.ttl), guard.Observe(seen)).Name("x"), func(context.Context) error {
					rival(t, s.Store, "x", time.Minute)
					time.Sleep(20 * time.Millisecond)
					return nil
				})
				var lost *guard.LostError
				require.ErrorAs(t, err, &lost)
				assert.Equal(t, guard.LostTaken, lost.Reason)
				assert.Equal(t, []guard.Kind{guard.Granted, guard.Lost}, seen.kinds())
			})
		})
	}
}

// The first copy of the release ends the lease and lets the next holder in, but its answer is lost.
func TestALateReleaseDoesNotTakeASuccessorForASecondHolder(t *testing.T) {
	for title, tc := range map[string]struct {
		show      func(context.Context, *guard.State)
		tolerance time.Duration
	}{
		"an exact age":              {},
		"a clock that runs fast":    {show: func(_ context.Context, h *guard.State) { h.Age += h.Age / 100 }},
		"an age with a tolerance":   {show: func(_ context.Context, h *guard.State) { h.Age += time.Second }, tolerance: time.Second},
		"an age by a client's time": {show: func(_ context.Context, h *guard.State) { h.Age, h.Time = time.Hour, time.Time{} }},
		"a cool-down":               {show: func(_ context.Context, h *guard.State) { h.Age, h.Rests = time.Hour, true }},
		"a permit":                  {show: func(_ context.Context, h *guard.State) { h.Age, h.Places = time.Hour, 2 }},
		"a server that lags":        {show: func(_ context.Context, h *guard.State) { h.Age, h.Token = time.Hour, 1 }},
		"no answer":                 {show: func(ctx context.Context, _ *guard.State) { <-ctx.Done() }},
		"a panic":                   {show: func(context.Context, *guard.State) { panic("a bug in a layer") }},
	} {
		t.Run(title, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				s, seen := newMisreporting(), &recorder{}
				s.show, s.tolerance = tc.show, tc.tolerance
				s.release = func(ctx context.Context, l guard.Lease) error {
					if err := s.Store.Release(ctx, l); err != nil {
						return err
					}
					rival(t, s.Store, "x", time.Minute)
					return hang(ctx)
				}
				began := time.Now()
				require.NoError(t, guard.Do(t.Context(), newGuard(t, s, guard.Observe(seen)).Name("x"), nothing))
				assert.LessOrEqual(t, time.Since(began), 2*time.Second, "the default of ReleaseWithin")
				assert.Equal(t, []guard.Kind{guard.Granted}, seen.kinds())
			})
		})
	}
}

// A custom store need not have exact ages, so they count only if it states their tolerance.
func TestALateReleaseIgnoresTheAgesOfAStoreWithoutATolerance(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newMisreporting()
		s.show = func(_ context.Context, h *guard.State) { h.Age += time.Second }
		s.release = func(ctx context.Context, l guard.Lease) error {
			if err := s.Store.Release(ctx, l); err != nil {
				return err
			}
			rival(t, s.Store, "x", time.Minute)
			return hang(ctx)
		}
		custom := struct {
			guard.Store
			guard.Inspector
		}{s, s}
		require.NoError(t, guard.Do(t.Context(), newGuard(t, custom).Name("x"), nothing))
	})
}
