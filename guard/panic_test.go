package guard_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// panicky is a store whose client panics in its next requests.
type panicky struct {
	guard.Store
	guard.Inspector
	guard.Saver

	recovers bool // The store recovers by itself, as those of this repository do.
	left     atomic.Int32
}

func (s *panicky) client() (err error) {
	if s.recovers {
		defer storekit.Recover("panic", &err)
	}
	if s.left.Add(-1) >= 0 {
		panic("a bug")
	}
	return nil
}

func (s *panicky) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := s.client(); err != nil {
		return guard.Lease{}, err
	}
	return s.Store.Acquire(ctx, r)
}

func (s *panicky) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	if err := s.client(); err != nil {
		return nil, nil, err
	}
	return s.Inspector.Inspect(ctx, name)
}

func (s *panicky) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if err := s.client(); err != nil {
		return guard.Version{}, err
	}
	return s.Saver.Save(ctx, l, v)
}

// A panic was a permanent error, so a single one left a fleet without this leader for good.
func TestAPanicOfTheClientEndsOnlyAWaitForALock(t *testing.T) {
	for _, recovers := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			data := memstore.New()
			store := &panicky{Store: data, recovers: recovers}
			store.Inspector, _ = guard.As[guard.Inspector](data)
			store.Saver, _ = guard.As[guard.Saver](data)
			n := newGuard(t, store).Name("x")

			store.left.Store(1)
			err := guard.Do(t.Context(), n, nothing)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			assert.EqualError(t, err, map[bool]string{false: "guard: store unavailable: panic: a bug", true: "panic: a bug"}[recovers])
			assert.False(t, retry.IsPermanent(err))

			store.left.Store(3)
			require.NoError(t, guard.Lead(t.Context(), n, func(ctx context.Context) error {
				store.left.Store(3)
				return guard.Save(ctx, n, guard.MaxTTL, "progress")
			}))

			store.left.Store(1000) // That outlasts the patience of a single read.
			for _, err := range guard.WatchHolder(t.Context(), n) {
				require.NoError(t, err)
				break
			}
			assert.Negative(t, store.left.Load())
		})
	}
}
