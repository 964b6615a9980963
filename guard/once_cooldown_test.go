package guard_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// laggingStore is a store on a slow link. Acquisitions are delayed on their way to it, and the
// answers to reads on their way back.
type laggingStore struct {
	*memstore.Store
	acquireLag, loadLag time.Duration
}

func (s laggingStore) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	time.Sleep(s.acquireLag)
	return s.Store.Acquire(ctx, r)
}

func (s laggingStore) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	defer time.Sleep(s.loadLag)
	return s.Store.Load(ctx, l)
}

// A cool-down that expires while a call is under way must not pass for one that an operator has
// ended, which would allow a second run in the period.
func TestOnlyAnUnlockAllowsARunNearTheEndOfACoolDown(t *testing.T) {
	const (
		period   = 10 * time.Second
		coolDown = 9 * time.Second
		lag      = 100 * time.Millisecond
	)
	for name, tc := range map[string]struct {
		link     laggingStore
		period   time.Duration // of the second call
		calledAt time.Duration // counted from the start of the first run
		unlocked bool
		wantRun  bool
	}{
		"a longer period, and a request that arrives after the end": {
			link: laggingStore{acquireLag: lag}, period: time.Hour, calledAt: coolDown - lag/2,
		},
		"a longer period, and a slow read after the end": {
			link: laggingStore{loadLag: lag}, period: time.Hour, calledAt: coolDown + lag/2,
		},
		"a longer period, and an end that is rounded down": {
			period: time.Hour, calledAt: coolDown - 100*time.Microsecond,
		},
		"the same period, and a request that arrives after the end": {
			link: laggingStore{acquireLag: lag}, period: period, calledAt: coolDown - lag/2,
		},
		"the same period, and a slow read after the end": {
			link: laggingStore{loadLag: lag}, period: period, calledAt: coolDown, wantRun: true,
		},
		"the same period, and a call on time whose read takes a fifth of it": {
			link: laggingStore{loadLag: period / 5}, period: period, calledAt: period, wantRun: true,
		},
		"a longer period, and a call on time whose read takes a fifth of it": {
			link: laggingStore{loadLag: 4 * time.Second}, period: 20 * time.Second, calledAt: 20 * time.Second, wantRun: true,
		},
		"an unlock, and the same period": {
			link: laggingStore{acquireLag: lag, loadLag: lag}, period: period, calledAt: coolDown - lag - lag/10, unlocked: true, wantRun: true,
		},
		"an unlock, and a longer period": {
			link: laggingStore{acquireLag: lag, loadLag: lag}, period: time.Hour, calledAt: coolDown - lag - lag/10, unlocked: true, wantRun: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store, began := memstore.New(), time.Now()
				ran, err := guard.OncePer(t.Context(), newGuard(t, store).Name("job"), period, func(context.Context) error {
					time.Sleep(500 * time.Microsecond) // The release rounds the remaining cool-down to milliseconds.
					return nil
				})
				require.NoError(t, err)
				require.True(t, ran)

				time.Sleep(time.Until(began.Add(tc.calledAt)))
				if tc.unlocked {
					unlock(t, store, "job")
				}
				tc.link.Store = store
				assert.Equal(t, tc.wantRun, ranNow(t, newGuard(t, tc.link).Name("job"), tc.period))
			})
		})
	}
}

func TestACallThatWaitsOutAnOutageSkipsTheRunOfAnotherReplica(t *testing.T) {
	const period = 10 * time.Second
	bubble(t, func(t *testing.T) {
		link := &unlucky{Store: memstore.New()}
		require.True(t, ranNow(t, newGuard(t, link.Store).Name("job"), period))

		link.down.Store(true)
		time.AfterFunc(period, func() { link.down.Store(false) })
		cutOff := newGuard(t, link).Name("job")
		assert.False(t, ranNow(t, cutOff, period), "the call was made in the period of the first run")
		assert.True(t, ranNow(t, cutOff, period), "the next period has begun")
	})
}

// The time that a read spends in an outage says nothing about the time of the call.
func TestACallThatIsRefusedBeforeAnOutageSkipsThatRun(t *testing.T) {
	const period = 10 * time.Second
	bubble(t, func(t *testing.T) {
		link := &unlucky{Store: memstore.New(), nth: 2, broken: true, outage: 2 * period}
		require.True(t, ranNow(t, newGuard(t, link.Store).Name("job"), period))

		called := time.Now()
		assert.False(t, ranNow(t, newGuard(t, link).Name("job"), period))
		assert.GreaterOrEqual(t, time.Since(called), 2*period, "the read has met the outage")
	})
}

// The store goes down between the two requests of OncePer.
func TestAJobAsksForHalfAMinuteWhateverTheTTL(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			defer f.mode.Store(refuses)
			return f.Store.Acquire(ctx, r)
		}
		g := newGuard(t, f, guard.TTL(10*time.Minute))
		start := time.Now()
		ran, err := guard.OncePer(t.Context(), g.Name("job"), 48*time.Hour, nothing)
		t.Logf("after %v: %v %v", time.Since(start), ran, err)
		if time.Since(start) > 40*time.Second {
			t.Error("it asked for more than 30 s")
		}
		f.mode.Store(passes)
		_ = g.Close(t.Context())
	})
}

// A process dies when it has the name and before it has used up the period: nobody has run.
func TestAGrantAloneUsesUpNoPeriod(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			defer f.mode.Store(frozen)
			return f.Store.Acquire(ctx, r)
		}
		dead, other := newGuard(t, f, guard.TTL(10*time.Second)), newGuard(t, f.Store)
		go func() { _, _ = guard.OncePer(context.Background(), dead.Name("job"), 24*time.Hour, nothing) }()
		time.Sleep(10 * time.Second)
		ran, err := guard.OncePer(t.Context(), other.Name("job"), 24*time.Hour, nothing)
		require.NoError(t, err)
		require.True(t, ran)
		_ = dead.Close(t.Context())
	})
}

// The end of a single request is no end of the caller's context.
func TestAJobThatCannotUseUpItsPeriodTellsOfTheOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.renew = func(ctx context.Context, _ guard.Lease) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		g := newGuard(t, f, guard.TTL(10*time.Minute))
		ran, err := guard.OncePer(t.Context(), g.Name("job"), time.Hour, nothing)
		require.False(t, ran)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, g.Close(t.Context()))
	})
}

// A release that is confirmed late leaves the name taken for what is left of the period then.
func TestALateReleaseDoesNotMakeThePeriodLonger(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := &faults{Store: memstore.New()}
		g := newGuard(t, f)
		runs := 0
		job := func(context.Context) error { runs++; return nil }
		f.release = func(ctx context.Context, l guard.Lease) error { // an outage of 20 s
			if runs == 1 && time.Since(l.Since) < 20*time.Second {
				return broken()
			}
			return f.Store.Release(ctx, l)
		}
		for range 2 { // due every minute
			began := time.Now()
			ran, err := guard.OncePer(t.Context(), g.Name("job"), time.Minute, job)
			t.Log(ran, err)
			time.Sleep(time.Until(began.Add(time.Minute)))
		}
		require.NoError(t, g.Close(t.Context()))
		require.Equal(t, 2, runs, "runs in two periods")
	})
}

func TestASleepDoesNotMakeThePeriodLonger(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		var rest time.Duration
		f.release = func(ctx context.Context, l guard.Lease) error {
			rest = l.Rest
			return f.Store.Release(ctx, l)
		}
		g := newGuard(t, f)
		_, err := guard.OncePer(t.Context(), g.Name("job"), 24*time.Hour, func(context.Context) error {
			guard.Sleep(5 * time.Hour)
			return nil
		})
		require.NoError(t, err, "the store has confirmed the name for longer")
		require.NoError(t, g.Close(t.Context()))
		if next := 5*time.Hour + rest; next > 24*time.Hour {
			t.Errorf("the name is free %v after the run began: the next day's run is left out", next)
		}
	})
}

// Others must not take a process for running the job that has died before it could begin.
func TestAJobIsNotLostWithAProcessThatOnlyHadTheLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		rival(t, store, "job", 30*time.Second) // asked a moment earlier, and died
		var runs atomic.Int32
		var all sync.WaitGroup
		for _, g := range replicas(t, 3, store) {
			all.Go(func() {
				_, err := guard.OncePer(t.Context(), g.Name("job"), time.Hour, func(context.Context) error { runs.Add(1); return nil })
				assert.NoError(t, err)
			})
		}
		all.Wait()
		assert.Equal(t, int32(1), runs.Load())
	})
}

// For a moment others stand in front of a name that is free.
func TestANameWithoutAHolderIsNoRun(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if f.acquires.Load() == 1 {
				return guard.Lease{}, &guard.HeldError{Name: r.Name, RetryIn: 300 * time.Millisecond}
			}
			return f.Store.Acquire(ctx, r)
		}
		ran, err := guard.OncePer(t.Context(), newGuard(t, f).Name("job"), time.Hour, nothing)
		require.NoError(t, err)
		require.True(t, ran)
	})
}

// uses run fn in the ways that more than one process may want to. Each returns once fn has
// run, or at once if it does not run now.
var uses = []struct {
	name string
	use  func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error
}{
	{"AtMost", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		return guard.Do(ctx, g.With(guard.AtMost(1)).Name("x"), fn)
	}},
	{"OncePer", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.OncePer(ctx, g.Name("x"), time.Hour, fn)
		return err
	}},
	{"Remember", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.Remember(ctx, g.Name("x"), time.Hour, func(ctx context.Context) (int, error) { return 1, fn(ctx) })
		return err
	}},
	{"Lead", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		return guard.Lead(ctx, g.Name("x"), func(ctx context.Context) error { defer stop(); return fn(ctx) })
	}},
}

// pauseBefore returns the pause between two tries. A commit's checks try less often while due is far off.
func pauseBefore(due time.Time) time.Duration {
	const pause = 100 * time.Millisecond
	if time.Until(due) > 20*time.Second {
		return tier.Pick(5*time.Second, pause)
	}
	return pause
}

// What becomes of a run decides when another process may run.
func TestWhenTheNextProcessRuns(t *testing.T) {
	const ttl = 10 * time.Second
	for what, row := range map[string]struct {
		end  func(ctx context.Context, store *faults) error
		next [4]time.Duration // since the run began, for each of uses
	}{
		"success": {func(context.Context, *faults) error { return nil }, [4]time.Duration{0, 54 * time.Minute, time.Hour, 0}},
		"error":   {func(context.Context, *faults) error { return errWork }, [4]time.Duration{0, 54 * time.Minute, 0, 0}},
		"panic":   {func(context.Context, *faults) error { panic(errWork) }, [4]time.Duration{0, 54 * time.Minute, 0, 0}},
		"Goexit":  {func(context.Context, *faults) error { runtime.Goexit(); return nil }, [4]time.Duration{0, 54 * time.Minute, 0, 0}},
		"the process dies": {func(ctx context.Context, store *faults) error {
			store.mode.Store(frozen) // nothing of it is heard again
			return untilDone(ctx)
		}, [4]time.Duration{ttl, 54 * time.Minute, ttl, ttl}},
		"the lease is lost": {func(ctx context.Context, store *faults) error {
			store.mode.Store(refuses)
			defer store.mode.Store(passes)
			return untilDone(ctx)
		}, [4]time.Duration{ttl, 54 * time.Minute, ttl, ttl}},
		"the data are lost": {func(ctx context.Context, store *faults) error {
			store.wipe()
			return untilDone(ctx)
		}, [4]time.Duration{}},
	} {
		for i, u := range uses {
			t.Run(what+" "+u.name, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					shared := newWipeable()
					store := &faults{Store: shared}
					first, second := newGuard(t, store, guard.TTL(ttl)), newGuard(t, shared, guard.TTL(ttl))
					start := time.Now()
					go func() {
						defer func() { _ = recover() }()
						_ = u.use(context.Background(), first, func(ctx context.Context) error { return row.end(ctx, store) })
					}()
					synctest.Wait()
					var ran time.Duration = -1
					for ; ran < 0; time.Sleep(pauseBefore(start.Add(row.next[i]))) {
						assert.NoError(t, u.use(t.Context(), second, func(context.Context) error { ran = time.Since(start); return nil }))
					}
					assert.InDelta(t, row.next[i], ran, float64(200*time.Millisecond), "%v instead of %v", ran, row.next[i])
					_ = first.Close(t.Context())
				})
			})
		}
	}
}

// The store is away when the run is due: it comes a little later, and only once.
func TestAnOutageOnlyDelaysARun(t *testing.T) {
	for mode, what := range map[int32]string{refuses: "refuses", frozen: "is silent"} {
		for _, u := range uses {
			t.Run(u.name+" while the store "+what, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := newFaults()
					store.mode.Store(mode)
					start := time.Now()
					time.AfterFunc(3*time.Second, func() { store.mode.Store(passes) })
					g := newGuard(t, store)
					runs := 0
					assert.NoError(t, u.use(t.Context(), g, func(context.Context) error { runs++; return nil }))
					assert.Equal(t, 1, runs)
					assert.Less(t, time.Since(start), 11*time.Second, "a request without an answer is repeated after 10 s")
					assert.NoError(t, g.Close(t.Context()))
				})
			})
		}
	}
}
