package guard_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestAJobRunsOncePerPeriodInAFleet(t *testing.T) {
	tier.SlowUnderRace(t)
	random := seeded.New()
	const period = time.Minute
	bubble(t, func(t *testing.T) {
		gs := replicas(t, 20, newFaults())
		start := time.Now()
		for tick := range 1000 {
			time.Sleep(time.Until(start.Add(time.Duration(tick) * period)))
			var runs atomic.Int32
			var all sync.WaitGroup
			for _, g := range gs {
				all.Go(func() {
					time.Sleep(random.Duration(period / 12)) // clocks differ
					ran, err := guard.OncePer(t.Context(), g.Name("job"), period, func(context.Context) error {
						runs.Add(1)
						time.Sleep(random.Duration(period / 2))
						return errWork
					})
					if ran {
						assert.ErrorIs(t, err, errWork, "an error uses up the period, too")
					} else {
						assert.NoError(t, err)
					}
				})
			}
			all.Wait()
			require.Equal(t, int32(1), runs.Load(), "tick %d", tick)
		}
	})
}

// What becomes of the run makes no difference: it is not repeated in its period.
func TestARunUsesUpItsPeriodHoweverItEnds(t *testing.T) {
	const period = time.Hour
	for name, end := range map[string]func(store *faults, ctx context.Context){
		"at once": func(*faults, context.Context) {},
		"panics":  func(*faults, context.Context) { panic(errWork) },
		"the lease is lost": func(store *faults, ctx context.Context) {
			store.mode.Store(frozen)
			<-ctx.Done()
			store.mode.Store(passes)
		},
		"longer than the period": func(*faults, context.Context) { time.Sleep(3 * period) },
		"the process dies": func(store *faults, _ context.Context) {
			store.mode.Store(frozen) // nothing of it is heard again
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				shared := newFaults().Store
				store := &faults{Store: shared}
				g, other := newGuard(t, store, guard.TTL(10*time.Second)), newGuard(t, shared)
				start, began := time.Now(), make(chan struct{})
				go func() {
					defer func() { _ = recover() }()
					_, _ = guard.OncePer(context.Background(), g.Name("job"), period, func(ctx context.Context) error {
						close(began)
						end(store, ctx)
						return nil
					})
				}()
				<-began
				for time.Since(start) < period*8/10 {
					ran, err := guard.OncePer(t.Context(), other.Name("job"), period, nothing)
					require.NoError(t, err)
					require.False(t, ran, "after %v", time.Since(start))
					time.Sleep(period / 100)
				}
				time.Sleep(4 * period)
				ran, err := guard.OncePer(t.Context(), other.Name("job"), period, nothing)
				require.NoError(t, err)
				assert.True(t, ran, "the next period")
				_ = g.Close(t.Context())
				synctest.Wait()
			})
		})
	}
}

// The store is away when the job is due. It runs once all the same, a little later.
func TestAJobThatIsDueInAnOutageRunsOnce(t *testing.T) {
	for _, mode := range []int32{refuses, frozen} {
		for _, outage := range []time.Duration{100 * time.Millisecond, 3 * time.Second, 20 * time.Second} {
			t.Run(fmt.Sprint(mode, " for ", outage), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := newFaults()
					gs := replicas(t, 3, store)
					store.mode.Store(mode)
					time.AfterFunc(outage, func() { store.mode.Store(passes) })
					start := time.Now()
					var runs atomic.Int32
					var all sync.WaitGroup
					for _, g := range gs {
						all.Go(func() {
							_, err := guard.OncePer(t.Context(), g.Name("job"), time.Hour, func(context.Context) error {
								runs.Add(1)
								assert.Less(t, time.Since(start), outage+2*time.Second)
								return nil
							})
							assert.NoError(t, err)
						})
					}
					all.Wait()
					assert.Equal(t, int32(1), runs.Load())
					for _, g := range gs {
						require.NoError(t, g.Close(t.Context()))
					}
				})
			})
		}
	}
}

// The answer to the request that uses up the period is lost, again and again. Nobody has
// run, so the name must not stay taken for a day.
func TestAPeriodIsNotUsedUpWithoutARun(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			_, _ = store.Store.Renew(ctx, l)
			return guard.Lease{}, broken()
		}
		g := newGuard(t, store, guard.TTL(10*time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		ran, err := guard.OncePer(ctx, g.Name("job"), 24*time.Hour, nothing)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.False(t, ran)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "job"))
	})
}

// Nobody hears that the period is used up until the lease has ended. What is left of that
// lease at the store is no run of another replica.
func TestAJobRunsThoughItsFirstLeaseWasLost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var down atomic.Bool
		down.Store(true)
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			l, err := store.Store.Renew(ctx, l)
			if down.Load() {
				return guard.Lease{}, broken()
			}
			return l, err
		}
		store.release = func(ctx context.Context, l guard.Lease) error {
			if down.Load() {
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		time.AfterFunc(15*time.Second, func() { down.Store(false) })
		g := newGuard(t, store, guard.TTL(10*time.Second))
		ran, err := guard.OncePer(t.Context(), g.Name("job"), 24*time.Hour, nothing)
		require.NoError(t, err)
		assert.True(t, ran)
		require.NoError(t, g.Close(t.Context()))
		assert.False(t, free(t, store.Store, "job"))
	})
}

func TestOncePerRefusesBadPeriods(t *testing.T) {
	store := newFaults()
	g := newGuard(t, store)
	for _, period := range []time.Duration{-1, 0, 99 * time.Millisecond, 367 * 24 * time.Hour} {
		ran, err := guard.OncePer(t.Context(), g.Name("job"), period, nothing)
		require.ErrorIs(t, err, guard.ErrInvalid)
		assert.False(t, ran)
	}
	_, err := guard.OncePer(t.Context(), g.Name("job"), time.Hour, nil)
	require.ErrorIs(t, err, guard.ErrInvalid)
	_, err = guard.OncePer(t.Context(), g.With(guard.AtMost(3)).Name("job"), time.Hour, nothing)
	require.ErrorIs(t, err, guard.ErrInvalid, "several replicas would run it")
	assert.Zero(t, store.acquires.Load())
}

type twoSecondGrants struct{ *memstore.Store }

func (s twoSecondGrants) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	select {
	case <-time.After(2 * time.Second):
	case <-ctx.Done():
	}
	return s.Store.Acquire(ctx, r)
}

// A run that begins more than a tenth of its period late costs the next one.
func TestOncePerSoonAllowsASlowStoreMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(twoSecondGrants{memstore.New()})
		require.NoError(t, err)
		due := time.Now()
		ran, err := guard.OncePer(t.Context(), locks.Name("report"), time.Minute, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.True(t, ran)
		require.Less(t, time.Since(due), 6*time.Second)
	})
}

func TestOncePerReturnsABareHeldError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		lock, err := guard.Acquire(t.Context(), newGuard(t, store).Name("job"))
		require.NoError(t, err)
		defer lock.Release()
		_, err = guard.OncePer(t.Context(), newGuard(t, store).Name("job"), time.Hour, nothing)
		require.IsType(t, &guard.HeldError{}, err) //nolint:testifylint // Programs assert this type without errors.As.
	})
}

type jobError struct{ text string }

func (e *jobError) Error() string { return e.text }

func TestOncePerSurvivesATypedNilError(t *testing.T) {
	name := newGuard(t, memstore.New()).Name("job")
	require.NotPanics(t, func() {
		guard.OncePer(t.Context(), name, time.Hour, func(context.Context) error { return (*jobError)(nil) })
	})
}
