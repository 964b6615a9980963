package guard_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// insideWork runs f as tracked work in virtual time, on a healthy store whose grants take trip.
func insideWork(t *testing.T, trip time.Duration, f func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults)) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			select {
			case <-time.After(trip):
				return store.Store.Acquire(ctx, r)
			case <-ctx.Done():
				return guard.Lease{}, ctx.Err()
			}
		}
		g := newGuard(t, store)
		require.NoError(t, guard.Do(t.Context(), g.Name("first"), nothing))
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		f(ctx, t, g, store)
		done()
		synctest.Wait()
		store.mode.Store(passes)
		time.Sleep(time.Minute) // A release that met the frozen store times out and is repeated.
		require.NoError(t, g.Close(t.Context()))
	})
}

func doWithin(ctx context.Context, limit time.Duration, n guard.Name) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return guard.Do(ctx, n, nothing)
}

func meetOutage(ctx context.Context, t *testing.T, store *faults, n guard.Name) {
	store.mode.Store(refuses)
	defer store.mode.Store(passes)
	_, err := guard.Try(ctx, n, nothing)
	require.ErrorIs(t, err, guard.ErrUnavailable)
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

func TestPermanentDeclaresAFailureAfterAnOutage(t *testing.T) {
	insideWork(t, 0, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		err := guard.Do(ctx, g.Name("mailing"), func(ctx context.Context) error {
			meetOutage(ctx, t, store, g.Name("optional"))
			assert.Equal(t, guard.Failed, guard.Classify(ctx, fmt.Errorf("mailing: %w", retry.Permanent(errWork))))
			assert.Equal(t, guard.Interrupted, guard.Classify(overdue{ctx}, retry.Permanent(errWork)))
			assert.Equal(t, guard.Interrupted, guard.Classify(ctx, guard.ErrInvalid), "the work has not marked it")
			for _, ofLock := range []error{guard.ErrUnavailable, guard.ErrLost, guard.ErrClosed, fence.ErrStale} {
				assert.Equal(t, guard.Interrupted, guard.Classify(ctx, retry.Permanent(ofLock)), ofLock)
			}
			return retry.Permanent(errWork)
		})
		require.ErrorIs(t, err, errWork)
		require.Error(t, guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, func(ctx context.Context) error {
			meetOutage(ctx, t, store, g.Name("optional"))
			return retry.Permanent(errWork)
		}))
		assert.NoError(t, guard.Cause(ctx), "the outage is passed on")
	})
}

func TestARefusalClearsAnOutageButNoLoss(t *testing.T) {
	insideWork(t, 2*time.Millisecond, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		n := g.Name("a")
		rival(t, store.Store, "a", time.Minute)
		meetOutage(ctx, t, store, n)
		require.Error(t, doWithin(ctx, time.Millisecond, n))
		require.ErrorIs(t, guard.Cause(ctx), guard.ErrUnavailable, "the repeat got no answer")
		require.ErrorIs(t, doWithin(ctx, time.Second, n), guard.ErrHeld)
		require.NoError(t, guard.Cause(ctx))

		require.ErrorIs(t, guard.Do(ctx, n, func(ctx context.Context) error {
			store.mode.Store(refuses)
			return untilDone(ctx)
		}), guard.ErrLost)
		meetOutage(ctx, t, store, n)
		require.ErrorIs(t, guard.Do(ctx, n, func(context.Context) error { return errWork }), errWork)
		assert.ErrorIs(t, guard.Cause(ctx), guard.ErrLost)
	})
}
