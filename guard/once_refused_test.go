package guard_test

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// A replica that hears no answers repeats its request, which extends a lease that it does not know
// of. Others took that for the renewals of a run, or a longer TTL for its reservation.
func TestAGrantWhoseAnswersAreLostIsNoRun(t *testing.T) {
	for _, ttl := range []time.Duration{5 * time.Second, 10 * time.Second, 30 * time.Second} {
		bubble(t, func(t *testing.T) {
			f := newFaults()
			f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				f.Store.Acquire(ctx, r)
				return guard.Lease{}, hang(ctx)
			}
			deaf := newGuard(t, guard.Stack(f.Store, func(guard.Store) guard.Store { return f }), guard.TTL(10*time.Second))
			defer deaf.Close(t.Context())
			go guard.OncePer(t.Context(), deaf.Name("job"), 20*time.Second, nothing)
			time.Sleep(time.Second)
			assert.True(t, ranNow(t, newGuard(t, f.Store, guard.TTL(ttl)).Name("job"), 20*time.Second), "TTL %v", ttl)
		})
	}
}

func TestNobodyWaitsForARunInTheSameProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newGuard(t, noRecords{memstore.New()}).Name("job")
		_, err := guard.OncePer(t.Context(), n, time.Hour+time.Microsecond, func(context.Context) error {
			began := time.Now()
			assert.False(t, ranNow(t, n, time.Hour+time.Microsecond))
			assert.Less(t, time.Since(began), time.Second)
			return nil
		})
		require.NoError(t, err)
	})
}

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

// Near the end of a run its lease is as short as that of a replica that died before it could begin.
func TestARunIsNotTakenForADeadReplica(t *testing.T) {
	bubble(t, func(t *testing.T) {
		gs, runs := replicas(t, 2, memstore.New()), 0
		job := func(context.Context) error { runs++; time.Sleep(33 * time.Second); return nil }
		var all sync.WaitGroup
		all.Go(func() { _, _ = guard.OncePer(t.Context(), gs[0].Name("job"), 35*time.Second, job) })
		time.Sleep(2 * time.Second)
		for _, g := range gs {
			ran, err := guard.OncePer(t.Context(), g.Name("job"), 35*time.Second, job)
			require.NoError(t, err)
			assert.False(t, ran)
		}
		all.Wait()
		assert.Equal(t, 1, runs)
	})
}

type prefixed struct{ guard.Store }

func (p prefixed) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Name = "tenant/" + r.Name
	return p.Store.Acquire(ctx, r)
}

func withPrefix(next guard.Store) guard.Store { return prefixed{next} }

func TestOncePerSkipsARunningJobBehindARenamingLayer(t *testing.T) {
	for _, period := range []time.Duration{time.Minute, time.Hour} {
		t.Run(period.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := guard.Stack(memstore.New(), withPrefix)
				first, second := newGuard(t, store), newGuard(t, store)
				go guard.OncePer(t.Context(), first.Name("job"), period, func(context.Context) error {
					time.Sleep(period * 95 / 100)
					return nil
				})
				synctest.Wait()
				ran, err := guard.OncePer(t.Context(), second.Name("job"), period, nothing)
				time.Sleep(period)
				require.NoError(t, err)
				require.False(t, ran, "one tick ran the job twice")
			})
		})
	}
}
