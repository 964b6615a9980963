package guard_test

import (
	"context"
	"errors"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// Each call of a line once had 30 s of its own, which began when its turn came: the
// hundredth was told after 50 minutes.
func TestInAnOutageTheWholeLineIsToldInTime(t *testing.T) {
	for name, mode := range map[string]int32{"refused": refuses, "silent": frozen} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.acquire = func(ctx context.Context, _ guard.Request) (guard.Lease, error) {
					if mode == frozen { // a store gives up by itself after a while
						ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
						defer cancel()
						<-ctx.Done()
					}
					return guard.Lease{}, refusedError{broken()}
				}
				g := newGuard(t, store)
				var all sync.WaitGroup
				for range 100 {
					all.Go(func() {
						start := time.Now()
						assert.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrUnavailable)
						assert.LessOrEqual(t, time.Since(start), 31*time.Second)
					})
					time.Sleep(100 * time.Millisecond)
				}
				all.Wait()
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

// A call that waits while a release is not answered has waited for the store all that time.
func TestWaitingForAReleaseIsPartOfAnOutage(t *testing.T) {
	for _, within := range []time.Duration{0, 2 * time.Second} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			g := newGuard(t, store, guard.ReleaseWithin(within))
			go func() {
				_ = guard.Do(t.Context(), g.Name("x"), func(context.Context) error { store.mode.Store(frozen); return nil })
			}()
			time.Sleep(time.Second)
			start := time.Now()
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("x"), nothing), guard.ErrUnavailable)
			assert.LessOrEqual(t, time.Since(start), 30*time.Second)
			store.mode.Store(passes)
			_ = g.Close(t.Context())
			time.Sleep(time.Minute)
		})
	}
}

// never is a policy that does not try again.
type never struct{}

func (never) NextBackOff() time.Duration { return -1 }
func (never) Reset()                     {}

// That a release was not confirmed says nothing of the next request.
func TestAfterAFailedReleaseTheNextCallAsksAtLeastOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			if store.releases.Load() == 1 {
				_ = store.Store.Release(ctx, l)
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		g := newGuard(t, store, guard.ReleaseWithin(time.Millisecond), guard.Backoff(func() retry.Backoff { return never{} }))
		go func() {
			_ = guard.Do(t.Context(), g.Name("x"), func(context.Context) error { time.Sleep(time.Second); return nil })
		}()
		time.Sleep(time.Millisecond)
		require.NoError(t, guard.Do(t.Context(), g.With(guard.Fair()).Name("x"), nothing)) // needs a lease of its own
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestATimeLimitInterruptsOnlyWithEvidenceOfAnOutage(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		mode        int32
		trip, limit time.Duration
		calls       int
		want        guard.Verdict
	}{
		"a healthy store":                 {passes, 2 * ms, ms, 1, guard.Failed},
		"a healthy store again and again": {passes, 100 * ms, 99 * ms, 50, guard.Failed},
		"a slow link":                     {passes, 2 * time.Second, 1900 * ms, 1, guard.Failed},
		"a short silence":                 {frozen, ms, 249 * ms, 1, guard.Failed},
		"a long silence":                  {frozen, ms, 250 * ms, 1, guard.Interrupted},
		"short silences that add up":      {frozen, ms, 50 * ms, 5, guard.Interrupted},
		"a silence on a slow link":        {frozen, time.Second, 3 * time.Second, 1, guard.Interrupted},
		"a refused connection":            {refuses, ms, ms, 1, guard.Interrupted},
	} {
		t.Run(name+"/deadline", func(t *testing.T) {
			insideWork(t, tc.trip, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
				store.mode.Store(tc.mode)
				var err error
				for i := range tc.calls {
					err = doWithin(ctx, tc.limit, g.Name(strconv.Itoa(i)))
				}
				require.ErrorIs(t, err, context.DeadlineExceeded)
				assert.Equal(t, tc.want == guard.Interrupted, errors.Is(err, guard.ErrUnavailable), err)
				assert.Equal(t, tc.want == guard.Interrupted, guard.Cause(ctx) != nil)
				assert.Equal(t, tc.want, guard.Classify(ctx, err))
			})
		})
		t.Run(name+"/Wait", func(t *testing.T) {
			insideWork(t, tc.trip, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
				store.mode.Store(tc.mode)
				var err error
				for i := range tc.calls {
					err = guard.Do(ctx, g.Name(strconv.Itoa(i)).Wait(tc.limit), nothing)
				}
				require.ErrorIs(t, err, guard.ErrUnavailable)
				require.ErrorIs(t, guard.Cause(ctx), guard.ErrUnavailable, "a silent handler would answer 200")
				assert.Equal(t, tc.want, guard.Classify(ctx, err))
			})
		})
	}
}

func TestACallBehindAnUnansweredFirstRequestSeesTheOutage(t *testing.T) {
	insideWork(t, 0, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		store.mode.Store(frozen)
		started(func() error { return guard.Do(t.Context(), g.Name("a"), nothing) })
		assert.Equal(t, guard.Interrupted, guard.Classify(ctx, doWithin(ctx, time.Second, g.Name("a"))))
	})
}

func TestOneSlowAnswerHidesNoOutage(t *testing.T) {
	insideWork(t, 0, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(2 * time.Second)
			return store.Store.Acquire(ctx, r)
		}
		require.NoError(t, guard.Do(ctx, g.Name("a"), nothing))
		store.mode.Store(frozen)
		assert.Equal(t, guard.Interrupted, guard.Classify(ctx, doWithin(ctx, time.Second, g.Name("a"))))
	})
}

// The first request has to connect, but the Guard cannot tell that from a slow link until the second is answered.
func TestASlowFirstAnswerCountsAsARoundTripUntilTheNext(t *testing.T) {
	for laterCalls, want := range []guard.Verdict{guard.Failed, guard.Interrupted} {
		insideWork(t, 150*time.Millisecond, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
			store.acquire = store.Store.Acquire
			for range laterCalls {
				require.NoError(t, guard.Do(ctx, g.Name("a"), nothing))
			}
			store.mode.Store(frozen)
			assert.Equal(t, want, guard.Classify(ctx, doWithin(ctx, 300*time.Millisecond, g.Name("a"))))
		})
	}
}

// slowReads is a store that answers no read before the caller's deadline.
type slowReads struct{ *memstore.Store }

func (slowReads) Load(ctx context.Context, _ guard.Lease) (guard.Saved, error) {
	return guard.Saved{}, hang(ctx)
}

func TestUnansweredReadsAddUpUntilARenewalIsAnswered(t *testing.T) {
	for pause, want := range map[time.Duration]error{0: guard.ErrUnavailable, time.Minute: nil} {
		bubble(t, func(t *testing.T) {
			n := newGuard(t, slowReads{memstore.New()}).Name("a")
			assert.ErrorIs(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
				for range 10 {
					limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
					_, _, _ = guard.Load[int](limited, n)
					cancel()
					time.Sleep(pause)
				}
				return guard.Cause(ctx)
			}), want)
		})
	}
}

func TestWaitsThatOverlapCountOnce(t *testing.T) {
	insideWork(t, time.Millisecond, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		store.mode.Store(frozen)
		var workers sync.WaitGroup
		for i := range 100 {
			workers.Go(func() { _ = doWithin(ctx, 100*time.Millisecond, g.Name(strconv.Itoa(i))) })
		}
		workers.Wait()
		assert.NoError(t, guard.Cause(ctx))
	})
}

// The store answers one request after the other, so the last caller has waited for long without any answer.
func TestTimeInTheLocalQueueIsNoSilence(t *testing.T) {
	for mode, want := range map[int32]guard.Verdict{passes: guard.Failed, frozen: guard.Interrupted} {
		insideWork(t, 10*time.Millisecond, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
			time.AfterFunc(105*time.Millisecond, func() { store.mode.Store(mode) })
			var workers sync.WaitGroup
			for range 2000 {
				workers.Go(func() { _ = doWithin(ctx, 1005*time.Millisecond, g.With(guard.AtMost(8)).Name("partner")) })
			}
			workers.Wait()
			assert.Equal(t, want, guard.Classify(ctx, errWork))
		})
	}
}

// lateTimer is a context whose timer fires after its deadline.
type lateTimer struct {
	context.Context
	deadline time.Time
}

func (c lateTimer) Deadline() (time.Time, bool) { return c.deadline, true }

func TestAClientThatCopiesTheDeadlineShowsNoOutage(t *testing.T) {
	insideWork(t, 0, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			time.Sleep(time.Millisecond)
			return guard.Lease{}, errors.Join(guard.ErrUnavailable, os.ErrDeadlineExceeded)
		}
		limited, cancel := context.WithTimeout(ctx, 2*time.Millisecond)
		defer cancel()
		err := guard.Do(lateTimer{limited, time.Now().Add(time.Millisecond)}, g.Name("a"), nothing)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.NotErrorIs(t, err, guard.ErrUnavailable)
	})
}

// Each call in an outage says so, and not just the first of its line.
func TestEachCallOfALineIsToldOfAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			return guard.Lease{}, refusedError{broken()}
		}
		g := newGuard(t, store)
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
				defer cancel()
				err := guard.Do(ctx, g.Name("a"), nothing)
				assert.ErrorIs(t, err, guard.ErrUnavailable)
				assert.ErrorIs(t, err, context.DeadlineExceeded)
			})
			time.Sleep(10 * time.Millisecond)
		}
		all.Wait()
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestAnOutageIsNotHeldWhereSeveralMayEnter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(10 * time.Millisecond)
			defer store.mode.Store(frozen)
			return store.Store.Acquire(ctx, r)
		}
		g := newGuard(t, store, guard.AtMost(5))
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = guard.Do(ctx, g.Name("a"), untilDone) }()
		time.Sleep(time.Millisecond)
		_, err := guard.Try(t.Context(), g.Name("a"), nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		cancel()
		store.mode.Store(passes)
		_ = g.Close(t.Context())
	})
}
