package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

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
