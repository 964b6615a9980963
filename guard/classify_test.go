package guard_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

func TestClassify(t *testing.T) {
	lost, overran := &guard.LostError{Reason: guard.LostDeadline}, &guard.LostError{Reason: guard.LostMaxHold}
	for _, tc := range []struct {
		name       string
		cause, err error
		want       guard.Verdict
	}{
		{"nil", nil, nil, guard.Succeeded},
		{"nil after a cancellation", context.Canceled, nil, guard.Succeeded},
		{"nil after a loss", lost, nil, guard.Succeeded},
		{"its own error", nil, errWork, guard.Failed},
		{"a nil pointer", nil, (*fs.PathError)(nil), guard.Failed},
		{"its own timeout", nil, context.DeadlineExceeded, guard.Failed},
		{"a held lock", nil, &guard.HeldError{}, guard.Failed},
		{"a nested lock", nil, guard.ErrNested, guard.Failed},
		{"a bad name", nil, guard.ErrInvalid, guard.Failed},
		{"MaxHold", overran, context.Canceled, guard.Failed},
		{"MaxHold in an outage", overran, broken(), guard.Failed},
		{"an inner MaxHold", nil, errors.Join(context.Canceled, overran), guard.Failed},
		{"a cancellation", context.Canceled, errWork, guard.Interrupted},
		{"a deadline", context.DeadlineExceeded, errWork, guard.Interrupted},
		{"a loss", lost, errWork, guard.Interrupted},
		{"a loss after an inner MaxHold", lost, overran, guard.Interrupted},
		{"an inner loss", nil, fmt.Errorf("billing: %w", lost), guard.Interrupted},
		{"an inner outage", nil, broken(), guard.Interrupted},
		{"a closed Guard", nil, guard.ErrClosed, guard.Interrupted},
		{"a refused token", nil, &fence.StaleError{}, guard.Interrupted},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		if tc.cause != nil {
			cancel(tc.cause)
		}
		assert.Equal(t, tc.want, guard.Classify(ctx, tc.err), tc.name)
		cancel(nil)
	}
}

type overdue struct{ context.Context }

func (overdue) Deadline() (time.Time, bool) { return time.Now(), true }

func TestADeadlineCountsBeforeItsTimerHasFired(t *testing.T) {
	assert.Equal(t, guard.Interrupted, guard.Classify(overdue{t.Context()}, errWork))
}

func TestClassifyKnowsOfInnerCallsWhoseErrorsAreHidden(t *testing.T) {
	type scene struct {
		*guard.Guard
		refused func(context.Context, string)   // It makes a call during an outage.
		extend  func(context.Context, ...int32) // It extends a lock once in each mode of the store.
	}
	for _, tc := range []struct {
		name  string
		inner func(context.Context, scene)
		want  guard.Verdict
	}{
		{"an outage", func(ctx context.Context, s scene) { s.refused(ctx, "a") }, guard.Interrupted},
		{"an outage and a retry", func(ctx context.Context, s scene) { s.refused(ctx, "a"); _ = guard.Do(ctx, s.Name("a"), nothing) }, guard.Failed},
		{"an outage and another name", func(ctx context.Context, s scene) { s.refused(ctx, "a"); _ = guard.Do(ctx, s.Name("b"), nothing) }, guard.Interrupted},
		{"an outage and a retry that fails", func(ctx context.Context, s scene) {
			s.refused(ctx, "a")
			_ = guard.Do(ctx, s.Name("a"), func(context.Context) error { return errWork })
		}, guard.Failed},
		{"an outage and its name in another store", func(ctx context.Context, s scene) {
			s.refused(ctx, "a")
			_ = guard.Do(ctx, newGuard(t, memstore.New()).Name("a"), nothing)
		}, guard.Interrupted},
		{"an outage of somebody else", func(_ context.Context, s scene) { s.refused(context.Background(), "a") }, guard.Failed},
		{"more outages than are remembered", func(ctx context.Context, s scene) {
			for i := range 1100 {
				s.refused(ctx, strconv.Itoa(i))
			}
			for i := range 1099 {
				_ = guard.Do(ctx, s.Name(strconv.Itoa(i)), nothing)
			}
		}, guard.Interrupted},
		{"an outage two levels down", func(ctx context.Context, s scene) {
			_ = guard.Do(ctx, s.Name("b"), func(ctx context.Context) error { s.refused(ctx, "a"); return errWork })
		}, guard.Interrupted},
		{"an outage that the level between has coped with", func(ctx context.Context, s scene) {
			_ = guard.Do(ctx, s.Name("b"), func(ctx context.Context) error { s.refused(ctx, "a"); return nil })
		}, guard.Failed},
		{"an outage and a panic of the level between", func(ctx context.Context, s scene) {
			defer func() { _ = recover() }()
			_ = guard.Do(ctx, s.Name("b"), func(ctx context.Context) error { s.refused(ctx, "a"); panic("a bug") })
		}, guard.Interrupted},
		{"an outage and a panic under All", func(ctx context.Context, s scene) {
			defer func() { _ = recover() }()
			_ = guard.All(ctx, []guard.Name{s.Name("b"), s.Name("c")}, func(ctx context.Context) error { s.refused(ctx, "a"); panic("a bug") })
		}, guard.Interrupted},
		{"an outage and a retry that panics", func(ctx context.Context, s scene) {
			defer func() { _ = recover() }()
			s.refused(ctx, "a")
			_ = guard.All(ctx, []guard.Name{s.Name("a"), s.Name("b")}, func(context.Context) error { panic("a bug") })
		}, guard.Failed},
		{"an outage and a retry that reaches MaxHold", func(ctx context.Context, s scene) {
			s.refused(ctx, "a")
			_ = guard.Do(ctx, s.With(guard.MaxHold(time.Second)).Name("a"), untilDone)
		}, guard.Failed},
		{"an outage in Extend", func(ctx context.Context, s scene) { s.extend(ctx, refuses) }, guard.Interrupted},
		{"an outage in Extend and a retry", func(ctx context.Context, s scene) { s.extend(ctx, refuses, passes) }, guard.Failed},
		{"an outage under Acquire", func(ctx context.Context, s scene) {
			lock, _ := guard.Acquire(ctx, s.Name("b"))
			s.refused(lock.Context(), "a")
			_ = lock.Release()
		}, guard.Interrupted},
		{"an outage under Track", func(ctx context.Context, s scene) {
			ctx, done, _ := s.Track(ctx)
			s.refused(ctx, "a")
			done()
		}, guard.Interrupted},
		{"MaxHold", func(ctx context.Context, s scene) {
			_ = guard.Do(ctx, s.With(guard.MaxHold(time.Second)).Name("a"), untilDone)
		}, guard.Failed},
		{"MaxHold and then an outage", func(ctx context.Context, s scene) {
			_ = guard.Do(ctx, s.With(guard.MaxHold(time.Second)).Name("a"), untilDone)
			s.refused(ctx, "b")
		}, guard.Interrupted},
		{"an outage and then MaxHold", func(ctx context.Context, s scene) {
			s.refused(ctx, "b")
			_ = guard.Do(ctx, s.With(guard.MaxHold(time.Second)).Name("a"), untilDone)
		}, guard.Interrupted},
		{"an outage inside a call that reaches MaxHold", func(ctx context.Context, s scene) {
			_ = guard.Do(ctx, s.With(guard.MaxHold(time.Minute)).Name("a"), func(ctx context.Context) error {
				s.refused(ctx, "b")
				return untilDone(ctx)
			})
		}, guard.Failed},
		{"an outage inside All that reaches MaxHold", func(ctx context.Context, s scene) {
			_ = guard.All(ctx, []guard.Name{s.With(guard.MaxHold(time.Minute)).Name("a"), s.Name("c")}, func(ctx context.Context) error {
				s.refused(ctx, "b")
				return untilDone(ctx)
			})
		}, guard.Failed},
		{"a timeout of its own", func(ctx context.Context, s scene) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_ = guard.Do(ctx, s.Name("a"), untilDone)
		}, guard.Failed},
	} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			s := scene{Guard: newGuard(t, store)}
			s.refused = func(ctx context.Context, name string) {
				store.mode.Store(refuses)
				defer store.mode.Store(passes)
				_, err := guard.Try(ctx, s.Name(name), nothing)
				require.ErrorIs(t, err, guard.ErrUnavailable)
			}
			s.extend = func(ctx context.Context, modes ...int32) {
				lock, err := guard.Acquire(ctx, s.Name("a"))
				require.NoError(t, err)
				for _, mode := range modes {
					store.mode.Store(mode)
					assert.Equal(t, mode == passes, lock.Extend(lock.Context()) == nil)
				}
				store.mode.Store(passes)
				require.NoError(t, lock.Release())
			}
			require.NoError(t, guard.Do(t.Context(), newGuard(t, memstore.New()).Name("outer"), func(ctx context.Context) error {
				tc.inner(ctx, s)
				assert.Equal(t, tc.want, guard.Classify(ctx, errWork), tc.name)
				assert.Equal(t, tc.want, guard.Classify(ctx, &guard.LostError{Name: "a", Reason: guard.LostMaxHold}), tc.name)
				return nil
			}))
			require.NoError(t, s.Close(t.Context()))
		})
	}
}

// unreadable is a store whose saved values and holders are out of reach.
type unreadable struct{ *memstore.Store }

func (unreadable) Load(context.Context, guard.Lease) (guard.Saved, error) {
	return guard.Saved{}, broken()
}

func (unreadable) Save(context.Context, guard.Lease, guard.Saved) (guard.Version, error) {
	return guard.Version{}, broken()
}

func (unreadable) Inspect(context.Context, string) (holders, queue []guard.State, err error) {
	return nil, nil, broken()
}

func TestCauseKnowsOfAWatchThatCloseHasEnded(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		stopped := make(chan error)
		go func() { stopped <- g.Close(t.Context()) }()
		for _, err = range guard.WatchHolder(ctx, g.Name("a")) {
			if err != nil {
				break
			}
		}
		require.ErrorIs(t, err, guard.ErrClosed)
		require.ErrorIs(t, guard.Cause(ctx), guard.ErrClosed)
		done()
		require.NoError(t, <-stopped)
	})
}

func TestCauseKnowsOfReadsAndWritesThatFailed(t *testing.T) {
	for _, call := range []func(context.Context, guard.Name){
		func(ctx context.Context, n guard.Name) { _, _, _ = guard.Load[int](ctx, n) },
		func(ctx context.Context, n guard.Name) { _ = guard.Save(ctx, n, time.Hour, 1) },
		func(ctx context.Context, n guard.Name) { _, _, _ = guard.Holder(ctx, n) },
	} {
		bubble(t, func(t *testing.T) {
			n := newGuard(t, unreadable{memstore.New()}).Name("a")
			require.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
				call(ctx, n)
				assert.ErrorIs(t, guard.Cause(ctx), errNetwork)
				return nil
			}))
		})
	}
}

func TestCauseKnowsOfARefusedTokenWhoseErrorIsHidden(t *testing.T) {
	for _, names := range [][]string{{"a"}, {"a", "b"}} {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, memstore.New())
			var all []guard.Name
			for _, name := range names {
				all = append(all, g.Name(name))
			}
			run := func(fn func(context.Context) error) error { return guard.All(t.Context(), all, fn) }
			if len(all) == 1 {
				run = func(fn func(context.Context) error) error { return guard.Do(t.Context(), all[0], fn) }
			}
			require.NoError(t, run(func(ctx context.Context) error {
				token := fence.For(ctx, "a")
				_ = fence.Report(ctx, &fence.StaleError{Name: "a", Presented: token, Seen: token + 1000})
				assert.ErrorIs(t, guard.Cause(ctx), fence.ErrStale)
				assert.Equal(t, guard.Interrupted, guard.Classify(ctx, errWork))
				return nil
			}))
		})
	}
}

func TestARefusedTokenInterruptsTheWorkThatRunsUnderItsLock(t *testing.T) {
	type level func(context.Context, *guard.Guard, func(context.Context))
	for name, inside := range map[string]level{
		"Do": func(ctx context.Context, g *guard.Guard, fn func(context.Context)) {
			_ = guard.Do(ctx, g.Name("b"), func(ctx context.Context) error { fn(ctx); return nil })
		},
		"Track": func(ctx context.Context, g *guard.Guard, fn func(context.Context)) {
			ctx, done, _ := g.Track(ctx)
			defer done()
			fn(ctx)
		},
	} {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, memstore.New())
			var verdicts []guard.Verdict
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
				inside(ctx, g, func(ctx context.Context) {
					token := fence.For(ctx, "a")
					_ = fence.Report(fence.By(ctx, "a"), &fence.StaleError{Name: "a", Presented: token, Seen: token + 1000})
					verdicts = append(verdicts, guard.Classify(ctx, errWork))
				})
				time.Sleep(time.Second)
				inside(ctx, g, func(ctx context.Context) { verdicts = append(verdicts, guard.Classify(ctx, errWork)) })
				return nil
			}))
			assert.Equal(t, []guard.Verdict{guard.Interrupted, guard.Failed}, verdicts, "%s; later work is not concerned", name)
		})
	}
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
