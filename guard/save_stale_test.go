package guard_test

import (
	"context"
	"log/slog"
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
