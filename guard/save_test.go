package guard_test

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

func TestARefusedSaveLeavesTheOldValue(t *testing.T) {
	store := memstore.New()
	g := newGuard(t, store)
	n := g.Name("x")
	require.NoError(t, saveUnderLock(t, n, 1))
	assert.ErrorIs(t, guard.Save(t.Context(), n, time.Hour, 2), guard.ErrInvalid)
	assert.ErrorIs(t, guard.Delete(t.Context(), n), guard.ErrInvalid)
	assert.ErrorIs(t, saveUnderLock(t, g.With(guard.Shared()).Name("x"), 2), guard.ErrInvalid)
	l, err := guard.Acquire(t.Context(), n)
	require.NoError(t, err)
	ctx := context.WithoutCancel(l.Context())
	for _, bad := range []any{strings.Repeat("x", 64<<10), math.NaN(), "\xff"} {
		assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, bad), guard.ErrInvalid)
	}
	for _, keep := range []time.Duration{0, 11 * 365 * 24 * time.Hour} {
		assert.ErrorIs(t, guard.Save(ctx, n, keep, 2), guard.ErrInvalid)
	}
	unlock(t, store, "x")
	assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, 2), guard.ErrLost)
	assert.ErrorIs(t, context.Cause(l.Context()), guard.ErrLost, "the work ends as well")
	l.Release()
	assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, 2), guard.ErrLost)
	assert.Equal(t, 1, savedInt(t, n))
	_, _, err = guard.Load[string](t.Context(), n)
	assert.ErrorIs(t, err, guard.ErrInvalid)
}

func TestALeaseWithAnUnconfirmedSaveIsNotPassedOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		// The write is the third request, after the acquisition and the read that rules out a record.
		n := newGuard(t, &unlucky{Store: memstore.New(), cancels: true, late: time.Second, nth: 3, cancel: cancel}).Name("x")
		var first sync.WaitGroup
		first.Go(func() { guard.Do(ctx, n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, 1) }) })
		synctest.Wait()
		assert.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
			time.Sleep(2 * time.Second)
			_, ok, err := guard.Load[int](ctx, n)
			assert.False(t, ok, "the late request was accepted under the next call")
			return err
		}))
		first.Wait()
	})
}

func TestAHolderSavesAfterTheClockOfTheStoreWasSetBack(t *testing.T) {
	store := memstore.New()
	l := rival(t, store, "x", time.Minute)
	_, err := store.Save(t.Context(), l, guard.Saved{Value: "1", Keep: time.Hour, Version: guard.Version{Token: 2 * l.Token, Count: 7}})
	require.NoError(t, err)
	require.NoError(t, store.Release(t.Context(), l))
	n := newGuard(t, store).Name("x")
	require.NoError(t, saveUnderLock(t, n, 2))
	assert.Equal(t, 2, savedInt(t, n))
}

func TestSaveAndDeleteLeaveTheRecordOfOncePer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		n := locks.Name("report")
		_, err = guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		before, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)

		require.ErrorIs(t, saveUnderLock(t, n, 1), guard.ErrInvalid)
		require.ErrorIs(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
			_, err := guard.LoadSaved(ctx, n)
			require.NoError(t, err)
			return guard.Delete(ctx, n)
		}), guard.ErrInvalid)
		after, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)
		assert.Equal(t, before.Value, after.Value)
	})
}

// lagging is a store whose Save reads from a server that has not seen the grant yet.
type lagging struct {
	*memstore.Store
	lags atomic.Bool
}

func (s *lagging) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if s.lags.Load() {
		return guard.Version{}, &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
	}
	return s.Store.Save(ctx, l, v)
}

func (s *lagging) lagFor(d time.Duration) {
	s.lags.Store(true)
	time.AfterFunc(d, func() { s.lags.Store(false) })
}

func TestSaveOutlastsAStaleRead(t *testing.T) {
	harmless := func(next guard.Store) guard.Store { return &faults{Store: next} }
	for name, layer := range map[string]guard.Layer{"no layer": nil, "a layer": harmless} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &lagging{Store: memstore.New()}
				n := newGuard(t, guard.Stack(store, layer)).Name("x")
				store.lagFor(5 * time.Second)
				require.NoError(t, saveUnderLock(t, n, 1))
				assert.Equal(t, 1, savedInt(t, n))

				store.lagFor(time.Minute)
				err := saveUnderLock(t, n, 2)
				require.ErrorIs(t, err, guard.ErrUnavailable)
				assert.ErrorContains(t, err, "a server that lags")
				assert.False(t, retry.IsPermanent(err))
			})
		})
	}
}

// Behind a load balancer any request may reach the server that lags. This one alternates.
type balanced struct {
	*lagging
	renewals atomic.Int32
}

func (s *balanced) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if s.lags.Load() && s.renewals.Add(1)%2 == 0 {
		return guard.Lease{}, &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
	}
	return s.Store.Renew(ctx, l)
}

func TestAStaleReadDoesNotEndAJob(t *testing.T) {
	harmless := func(next guard.Store) guard.Store { return &faults{Store: next} }
	for name, tc := range map[string]struct {
		layer guard.Layer
		works time.Duration // before the server lags
	}{
		"from the start":                {},
		"behind a layer that has saved": {harmless, 90 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &balanced{lagging: &lagging{Store: memstore.New()}}
				n := newGuard(t, guard.Stack(store, tc.layer), guard.Observe(guard.Log(slog.New(slog.DiscardHandler)))).Name("report")
				store.lags.Store(tc.works == 0)
				time.AfterFunc(tc.works, func() { store.lagFor(5*time.Minute - tc.works) })
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute+time.Second)
				defer cancel()
				var last time.Time
				err := job.Run(ctx, n, job.Every(time.Minute), func(_ context.Context, due time.Time) error { last = due; return nil })
				require.ErrorIs(t, err, context.DeadlineExceeded)
				assert.Equal(t, time.Second, time.Since(last))
			})
		})
	}
}

func TestSaveSaysAtOnceThatALayerChangesOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := guard.Stack(memstore.New(), func(next guard.Store) guard.Store { return otherOwner{next} })
		began := time.Now()
		assert.ErrorIs(t, saveUnderLock(t, newGuard(t, store).Name("x"), 1), guard.ErrUnsupported)
		assert.Zero(t, time.Since(began))
	})
}

// otherOwner shows the store another owner than the Guard.
type otherOwner struct{ guard.Store }

func (s otherOwner) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	hidden := r
	hidden.Owner += "!"
	l, err := s.Store.Acquire(ctx, hidden)
	l.Owner = r.Owner
	return l, err
}

func (s otherOwner) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	hidden := old
	hidden.Owner += "!"
	l, err := s.Store.Renew(ctx, hidden)
	l.Owner = old.Owner
	return l, err
}

func (s otherOwner) Release(ctx context.Context, l guard.Lease) error {
	l.Owner += "!"
	return s.Store.Release(ctx, l)
}

func TestLoadGivesUpAfterThirtySeconds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link, began := &unlucky{Store: memstore.New()}, time.Now()
		link.down.Store(true)
		_, _, err := guard.Load[int](t.Context(), newGuard(t, link).Name("job"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.Equal(t, 30*time.Second, time.Since(began))
	})
}

func TestNoMishapPutsAStaleValueOverANewerOne(t *testing.T) {
	forEachRequest(t, 7, func(t *testing.T, s scene) {
		confirmed := 0
		current := func(ctx context.Context, n guard.Name) int {
			v, _, err := guard.Load[int](ctx, n)
			assert.True(t, err != nil || v >= confirmed, "loaded %d after %d was confirmed", v, confirmed)
			return v
		}
		guard.Do(s.ctx, s.ours, func(ctx context.Context) error {
			for v := 1; v <= 3; v++ {
				if guard.Save(ctx, s.ours, time.Hour, v) == nil {
					confirmed = v
				}
			}
			time.Sleep(4 * time.Second)
			current(ctx, s.ours)
			return nil
		})
		require.NoError(t, guard.Do(t.Context(), s.other, func(ctx context.Context) error {
			loaded := current(ctx, s.other)
			time.Sleep(5 * time.Second)
			assert.Equal(t, loaded, current(ctx, s.other), "what a holder has loaded stays current")
			return guard.Save(ctx, s.other, time.Hour, 100)
		}))
		time.Sleep(30 * time.Second)
		assert.Equal(t, 100, current(t.Context(), s.other))
	})
}
