package guard_test

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// The limit overflowed, so the call gave up at its first refusal, after it had ended the cool-down.
func TestOncePerGoesOnAskingWithTheLongestWait(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newGuard(t, memstore.New(), guard.Wait(math.MaxInt64)).Name("job")
		require.True(t, ranNow(t, n, 24*time.Hour))
		time.Sleep(time.Hour)
		assert.True(t, ranNow(t, n, time.Hour))
	})
}

// A call with a longer period extends the cool-down of the last run. If it could not save that, others took
// the cool-down for a new run.
func TestAFailedExtensionOfACoolDownChangesNobodysDueTime(t *testing.T) {
	for _, saved := range []int{0, 1} {
		for period, due := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
			t.Run(fmt.Sprintf("after %d saves, with a period of %v", saved, period), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := memstore.New()
					n := newGuard(t, store).Name("job")
					require.True(t, ranNow(t, n, time.Minute))
					time.Sleep(2 * time.Minute)

					saves := 0
					failing := &pickyRecords{Store: store, fail: func(_ int32, isSave bool) error {
						if isSave {
							saves++
						}
						if saves > saved {
							return broken()
						}
						return nil
					}}
					ran, _ := guard.OncePer(t.Context(), newGuard(t, failing).Name("job"), time.Hour, nothing)
					require.False(t, ran)
					assert.Equal(t, due, ranNow(t, n, period))
				})
			})
		}
	}
}

// partitionedStore holds back the saves and drops the releases that are sent between two times.
type partitionedStore struct {
	*memstore.Store
	from, to time.Time
}

func (s partitionedStore) isCutOff() bool { return time.Now().After(s.from) && time.Now().Before(s.to) }

func (s partitionedStore) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if !s.isCutOff() {
		return s.Store.Save(ctx, l, v)
	}
	if isHeartbeat := ctx.Err() == nil && time.Since(s.from) < 6*time.Second; isHeartbeat {
		time.AfterFunc(time.Until(s.to), func() { _, _ = s.Store.Save(context.WithoutCancel(ctx), l, v) })
	}
	return guard.Version{}, hang(ctx)
}

func (s partitionedStore) Release(ctx context.Context, l guard.Lease) error {
	if s.isCutOff() {
		return hang(ctx)
	}
	return s.Store.Release(ctx, l)
}

func TestAHeartbeatFromBeforeTheCallDoesNotProveThatARunGoesOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, began := memstore.New(), time.Now()
		link := partitionedStore{Store: store, from: began.Add(41 * time.Second), to: began.Add(62 * time.Second)}
		var first sync.WaitGroup
		first.Go(func() {
			_, _ = guard.OncePer(t.Context(), newGuard(t, link).Name("job"), time.Minute, func(context.Context) error {
				time.Sleep(55 * time.Second)
				return nil
			})
		})
		time.Sleep(time.Minute)
		assert.True(t, ranNow(t, newGuard(t, store).Name("job"), time.Minute), "the first run had ended when the call was made")
		first.Wait()
	})
}

// aheadStore shows a clock that is an hour ahead of the one that the runner has seen.
type aheadStore struct{ *memstore.Store }

func (s aheadStore) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	saved, err := s.Store.Load(ctx, l)
	saved.Time = saved.Time.Add(time.Hour)
	return saved, err
}

func TestOneHeartbeatProvesThatARunGoesOnOrTwoIfTheClocksDiffer(t *testing.T) {
	for _, tc := range []struct {
		view func(*memstore.Store) guard.Store
		took time.Duration
	}{
		{view: func(s *memstore.Store) guard.Store { return s }, took: 4 * time.Second},
		{view: func(s *memstore.Store) guard.Store { return aheadStore{s} }, took: 9 * time.Second},
	} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			var first sync.WaitGroup
			first.Go(func() {
				_, _ = guard.OncePer(t.Context(), newGuard(t, store).Name("job"), time.Minute, func(context.Context) error {
					time.Sleep(5 * time.Minute)
					return nil
				})
			})
			time.Sleep(61 * time.Second)
			called := time.Now()
			assert.False(t, ranNow(t, newGuard(t, tc.view(store)).Name("job"), time.Minute))
			assert.InDelta(t, tc.took, time.Since(called), float64(time.Second/2))
			first.Wait()
		})
	}
}
