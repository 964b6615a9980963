package guard_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestShutdownEndsWaitsAndLetsWorkTakeItsLocks(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, start := memstore.New(), time.Now()
		g := newGuard(t, store)
		rival(t, store, "taken", time.Minute)
		outside := started(func() error { return guard.Do(t.Context(), g.Name("taken"), nothing) })
		working := started(func() error {
			return guard.Do(t.Context(), g.Name("work"), func(ctx context.Context) error {
				require.NoError(t, guard.Do(ctx, g.Name("taken"), nothing), "a wait that began before")
				require.ErrorIs(t, guard.Lead(ctx, g.Name("leader"), nothing), guard.ErrClosed)
				return guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, nothing)
			})
		})
		stopped := started(func() error { return g.Shutdown(t.Context()) })
		require.ErrorIs(t, <-outside, guard.ErrClosed)
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("new"), nothing), guard.ErrClosed)
		assert.Zero(t, time.Since(start))

		require.NoError(t, <-stopped)
		require.NoError(t, <-working)
		assert.InDelta(t, 60, time.Since(start).Seconds(), 0.1)
		for _, name := range []string{"work", "taken", "a", "b"} {
			assert.True(t, free(t, store, name), name)
		}
		require.NoError(t, g.Shutdown(t.Context()))
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestShutdownAdmitsNoContextOfFinishedOrForeignWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		finished, err := guard.Acquire(t.Context(), g.Name("finished"))
		require.NoError(t, err)
		require.NoError(t, finished.Release())
		foreign, err := guard.Acquire(t.Context(), newGuard(t, memstore.New()).Name("foreign"))
		require.NoError(t, err)
		defer foreign.Release()
		_, done, err := g.Track(t.Context())
		require.NoError(t, err)
		stopped := started(func() error { return g.Shutdown(t.Context()) })
		for _, lock := range []*guard.Lock{finished, foreign} {
			require.ErrorIs(t, guard.Do(context.WithoutCancel(lock.Context()), g.Name("a"), nothing), guard.ErrClosed)
		}
		done()
		require.NoError(t, <-stopped)
	})
}

func TestCloseRefusesTheLocksOfRunningWorkEvenDuringShutdown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		rival(t, store, "taken", time.Hour)
		working := started(func() error {
			return guard.Do(t.Context(), g.Name("work"), func(ctx context.Context) error { return guard.Do(ctx, g.Name("taken"), nothing) })
		})
		stopped := started(func() error { return g.Shutdown(t.Context()) })
		require.NoError(t, g.Close(t.Context()))
		require.ErrorIs(t, <-working, guard.ErrClosed)
		require.NoError(t, <-stopped)
	})
}

func TestShutdownEndsTermsAndStandbysAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, seen, start := memstore.New(), &recorder{}, time.Now()
		g := newGuard(t, store, guard.Observe(seen))
		lead := func() error {
			return guard.Lead(t.Context(), g.Name("leader"), func(ctx context.Context) error {
				assert.ErrorIs(t, untilDone(ctx), guard.ErrClosed)
				return guard.Save(context.WithoutCancel(ctx), g.Name("leader"), time.Hour, "its position")
			})
		}
		leader, standby := started(lead), started(lead)
		require.NoError(t, g.Shutdown(t.Context()))
		err := <-leader
		require.ErrorIs(t, err, guard.ErrClosed)
		require.NotErrorIs(t, err, guard.ErrLost)
		require.ErrorIs(t, <-standby, guard.ErrClosed)
		assert.Zero(t, time.Since(start))
		assert.NotContains(t, seen.kinds(), guard.Lost)
		assert.True(t, free(t, store, "leader"))
	})
}

func TestShutdownOutOfTimeCancelsWorkAndReleasesAfterIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, start := memstore.New(), time.Now()
		g := newGuard(t, store)
		working := started(func() error {
			_, err := guard.Remember(t.Context(), g.Name("work"), time.Hour, func(ctx context.Context) (string, error) {
				assert.ErrorIs(t, untilDone(ctx), guard.ErrClosed)
				assert.ErrorIs(t, guard.Do(context.WithoutCancel(ctx), g.Name("new"), nothing), guard.ErrClosed)
				time.Sleep(time.Second)
				assert.False(t, free(t, store, "work"), "released under running work")
				return "half a result", nil
			})
			return err
		})
		err := shutdownWithin(t, g, time.Minute)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.EqualError(t, err, `guard: shutdown: context deadline exceeded: cancelled the work under ["work"]`)
		assert.Equal(t, 61*time.Second, time.Since(start))
		assert.True(t, free(t, store, "work"), "held, or its result is cached")
		err = <-working
		require.ErrorIs(t, err, guard.ErrLost)
		require.ErrorIs(t, err, guard.ErrClosed)
	})
}

func TestShutdownLetsTheLeaseOfDeafWorkExpire(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, start := memstore.New(), time.Now()
		g := newGuard(t, store)
		lock, err := guard.Acquire(t.Context(), g.Name("work"))
		require.NoError(t, err)
		require.ErrorContains(t, shutdownWithin(t, g, time.Second), `work goes on under ["work"]`)
		assert.Equal(t, 3*time.Second, time.Since(start))
		assert.False(t, free(t, store, "work"), "released under running work")
		time.Sleep(30 * time.Second)
		assert.False(t, guard.Holds(lock.Context(), g.Name("work")))
		assert.True(t, free(t, store, "work"))
		require.ErrorIs(t, lock.Release(), guard.ErrLost)
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestShutdownOutlastsAnOutageWhileWorkRuns(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(time.Hour))
		for name, d := range map[string]time.Duration{"short": time.Second, "long": time.Minute} {
			started(func() error {
				return guard.Do(t.Context(), g.Name(name), func(context.Context) error { time.Sleep(d); return nil })
			})
		}
		store.mode.Store(refuses)
		time.AfterFunc(20*time.Second, func() { store.mode.Store(passes) })
		require.NoError(t, g.Shutdown(t.Context()))
		assert.True(t, free(t, store, "short"))
	})
}

// The store takes 400 releases a second, as MySQL does at a round trip of 20 ms. The larger number
// exceeds the list of background releases.
func TestCloseAndShutdownReleaseForAsLongAsTheStoreAnswers(t *testing.T) {
	for names, stop := range map[int]func(*guard.Guard, context.Context) error{3000: (*guard.Guard).Close, 12_000: (*guard.Guard).Shutdown} {
		bubble(t, func(t *testing.T) {
			inner, connections := memstore.New(), make(chan struct{}, 16)
			store := &faults{Store: inner, release: func(ctx context.Context, l guard.Lease) error {
				select {
				case connections <- struct{}{}:
				case <-ctx.Done():
					return ctx.Err()
				}
				defer func() { <-connections }()
				time.Sleep(40 * time.Millisecond)
				return inner.Release(ctx, l)
			}}
			g := newGuard(t, store, guard.TTL(time.Hour))
			var calls sync.WaitGroup
			defer calls.Wait()
			for i := range names {
				calls.Go(func() {
					assert.NoError(t, guard.Do(t.Context(), g.Name(strconv.Itoa(i)), func(context.Context) error { time.Sleep(time.Minute); return nil }))
				})
			}
			time.Sleep(59 * time.Second)
			require.NoError(t, stop(g, t.Context()))
			taken := 0
			require.NoError(t, inner.List(t.Context(), func(guard.State) bool { taken++; return true }))
			assert.Zero(t, taken)
		})
	}
}

func TestShutdownOutOfTimeReleasesThousandsOfNamesOrListsThem(t *testing.T) {
	for trip, left := range map[time.Duration]bool{50 * time.Millisecond: false, 500 * time.Millisecond: true} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.release = func(ctx context.Context, l guard.Lease) error {
				time.Sleep(trip)
				return store.Store.Release(ctx, l)
			}
			g := newGuard(t, store)
			var names []guard.Name
			for i := range 2000 {
				names = append(names, g.Name(strconv.Itoa(i)))
			}
			started(func() error { return guard.All(t.Context(), names, untilDone) })
			err := shutdownWithin(t, g, time.Second)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			assert.Equal(t, left, int(store.releases.Load()) < len(names))
			assert.Equal(t, left, strings.Contains(err.Error(), "are not released yet"), err)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestCancelledWorkSucceedsOnlyIfItFinishesUnderItsLease(t *testing.T) {
	type work = func(context.Context) error
	for verb, call := range map[string]func(context.Context, *guard.Guard, work) error{
		"Do": func(ctx context.Context, g *guard.Guard, fn work) error { return guard.Do(ctx, g.Name("a"), fn) },
		"All": func(ctx context.Context, g *guard.Guard, fn work) error {
			return guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, fn)
		},
		"OncePer": func(ctx context.Context, g *guard.Guard, fn work) error {
			_, err := guard.OncePer(ctx, g.Name("a"), time.Minute, fn)
			return err
		},
	} {
		for _, tc := range []struct {
			takes        time.Duration
			result, want error
		}{{2 * time.Second, nil, nil}, {2 * time.Second, errWork, guard.ErrLost}, {time.Hour, nil, guard.ErrLost}} {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, memstore.New())
				working := started(func() error {
					return call(t.Context(), g, func(context.Context) error { time.Sleep(tc.takes); return tc.result })
				})
				require.ErrorIs(t, shutdownWithin(t, g, time.Second), context.DeadlineExceeded)
				assert.ErrorIs(t, <-working, tc.want, "%s %+v", verb, tc)
				require.NoError(t, g.Close(t.Context()))
			})
		}
	}
}

func TestShutdownWithTracksNewWorkUntilTheServersHaveStopped(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		require.ErrorIs(t, g.ShutdownWith(t.Context(), nil), guard.ErrInvalid)
		leader := started(func() error { return guard.Lead(t.Context(), g.Name("leader"), untilDone) })
		require.Empty(t, leader)
		stopped := started(func() error {
			return g.ShutdownWith(t.Context(), nothing, func(context.Context) error { time.Sleep(time.Second); return errWork })
		})
		require.ErrorIs(t, <-leader, guard.ErrClosed)
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrClosed)
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)

		time.Sleep(time.Minute)
		_, _, err = g.Track(t.Context())
		require.ErrorIs(t, err, guard.ErrClosed)
		require.NoError(t, guard.Do(ctx, g.Name("a"), nothing))
		done()
		require.ErrorIs(t, <-stopped, errWork)
		require.NoError(t, g.ShutdownWith(t.Context(), nothing), "it may be called again")
	})
}

func TestShutdownWithGivesUpOnAServerThreeSecondsAfterItsDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g, start := newGuard(t, memstore.New()), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		err := g.ShutdownWith(ctx, func(context.Context) error { <-t.Context().Done(); return nil })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "a server has not stopped")
		assert.Equal(t, 28*time.Second, time.Since(start))
	})
}
