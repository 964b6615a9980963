package guard_test

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/retry"
)

const extraTime = time.Minute

var (
	withExtraTime = guard.RunToCompletion(extraTime)
	errCallerLeft = errors.New("the caller has left")
)

// callerLeavingAfter returns a context that is cancelled with errCallerLeft.
func callerLeavingAfter(parent context.Context, d time.Duration) context.Context {
	ctx, leave := context.WithCancelCause(parent)
	time.AfterFunc(d, func() { leave(errCallerLeft) })
	return ctx
}

// verbsWithOvertime run fn under the lock "x" of g, in each way that RunToCompletion applies to.
var verbsWithOvertime = map[string]func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error{
	"Do": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		return guard.Do(ctx, g.Name("x"), fn)
	},
	"Value": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		return doForValue(ctx, g.Name("x"), fn)
	},
	"Try": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.Try(ctx, g.Name("x"), fn)
		return err
	},
	"All": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		return guard.All(ctx, []guard.Name{g.Name("x"), g.Name("y")}, fn) // The work has the context of the last name.
	},
	"Acquire": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		lock, err := guard.Acquire(ctx, g.Name("x"))
		if err != nil {
			return err
		}
		return errors.Join(fn(lock.Context()), lock.Release())
	},
	"OncePer": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.OncePer(ctx, g.Name("x"), 24*time.Hour, fn)
		return err
	},
	"Remember": func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.Remember(ctx, g.Name("x"), 24*time.Hour, func(ctx context.Context) (int, error) { return 1, fn(ctx) })
		return err
	},
}

// callOfVerb is one of verbsWithOvertime, on a store and a Guard of its own.
type callOfVerb struct {
	store *memstore.Store
	locks *guard.Guard
	run   func(context.Context, func(context.Context) error) error
}

// forEachVerb runs test in virtual time, with RunToCompletion and any further options.
func forEachVerb(t *testing.T, test func(*testing.T, callOfVerb), opts ...guard.Option) {
	for name, verb := range verbsWithOvertime {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := memstore.New()
				locks := newGuard(t, store, withExtraTime).With(opts...)
				test(t, callOfVerb{store, locks, func(ctx context.Context, fn func(context.Context) error) error { return verb(ctx, locks, fn) }})
				require.NoError(t, locks.Close(t.Context()))
			})
		})
	}
}

func TestOvertimeLetsWorkFinishUnderItsLock(t *testing.T) {
	type user struct{}
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		var work context.Context
		caller := callerLeavingAfter(context.WithValue(t.Context(), user{}, "ann"), time.Second)
		require.NoError(t, c.run(caller, func(ctx context.Context) error {
			work = ctx
			time.Sleep(extraTime) // The lease needs renewals for this.
			assert.NoError(t, guard.Cause(ctx))
			assert.Equal(t, guard.Failed, guard.Classify(ctx, errWork))
			assert.Equal(t, "ann", ctx.Value(user{}))
			assert.NotZero(t, fence.For(ctx, "x"))
			assert.True(t, guard.Holds(ctx, c.locks.Name("x")))
			assert.False(t, free(t, c.store, "x"))
			return guard.Do(ctx, c.locks.Name("next step"), nothing)
		}))
		assert.ErrorIs(t, work.Err(), context.Canceled, "the context ends with the work")
	})
}

func TestOvertimeCountsFromTheCancellationAndKeepsItsCause(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		limited, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		require.ErrorIs(t, c.run(callerLeavingAfter(limited, 10*time.Minute), untilDone), errCallerLeft)
		assert.Equal(t, 10*time.Minute+extraTime, time.Since(began))
	})
}

func TestOvertimeMovesTheDeadline(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		want := time.Now().Add(time.Second + extraTime)
		err := c.run(ctx, func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			assert.Equal(t, want, deadline)
			return workFor(time.Hour)(ctx)
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, want, time.Now())
	})
}

func TestOvertimeSetsNoLimitWhileTheCallerStays(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		require.NoError(t, c.run(t.Context(), workFor(time.Hour)))
	})
}

func TestOvertimeOfZeroTurnsTheOptionOff(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		began := time.Now()
		require.ErrorIs(t, c.run(callerLeavingAfter(t.Context(), time.Second), untilDone), errCallerLeft)
		assert.Equal(t, time.Second, time.Since(began))
	}, guard.RunToCompletion(0))
}

func TestOvertimeCannotBeNegative(t *testing.T) {
	_, err := guard.New(memstore.New(), guard.RunToCompletion(-1))
	require.ErrorIs(t, err, guard.ErrInvalid)
	assert.ErrorContains(t, err, "RunToCompletion(-1ns): want 0 or more")
}

func TestAHugeOvertimeDoesNotOverflow(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, c.run(ctx, func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			assert.Greater(t, deadline.UnixNano(), time.Now().AddDate(99, 0, 0).UnixNano())
			time.Sleep(time.Minute)
			return guard.Do(ctx, c.locks.Name("inner"), workFor(time.Hour))
		}))
	}, guard.RunToCompletion(math.MaxInt64))
}

func TestOvertimeDoesNotProlongTheWait(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store, withExtraTime)
		rival(t, store, "y", time.Hour)
		began := time.Now()
		require.ErrorIs(t, guard.Do(callerLeavingAfter(t.Context(), time.Second), g.Name("y"), nothing), errCallerLeft)
		require.ErrorIs(t, verbsWithOvertime["All"](callerLeavingAfter(t.Context(), time.Second), g, nothing), errCallerLeft)
		assert.Equal(t, 2*time.Second, time.Since(began))
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestALeaderGetsNoOvertime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g, began := newGuard(t, memstore.New(), withExtraTime), time.Now()
		require.ErrorIs(t, guard.Lead(callerLeavingAfter(t.Context(), time.Second), g.Name("x"), untilDone), errCallerLeft)
		assert.Equal(t, time.Second, time.Since(began))
	})
}

func TestAllGetsTheLongestOvertimeOfItsNames(t *testing.T) {
	for name, longest := range map[string]string{"the first name": "a", "the last name": "z", "a name that is there twice": "m"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g, began := newGuard(t, memstore.New(), guard.RunToCompletion(time.Second)), time.Now()
				names := []guard.Name{g.Name("m"), g.Name("n"), g.With(withExtraTime).Name(longest)}
				require.ErrorIs(t, guard.All(callerLeavingAfter(t.Context(), time.Second), names, untilDone), errCallerLeft)
				assert.Equal(t, time.Second+extraTime, time.Since(began))
			})
		})
	}
}

// atGrant is an observer that calls a function between each grant and its work.
type atGrant struct {
	recorder
	call func()
}

func (o *atGrant) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Granted {
		o.call()
		synctest.Wait()
	}
}

func TestACallerThatLeavesAtTheGrantGetsNoWorkOrALiveContext(t *testing.T) {
	observer := &atGrant{}
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		ctx, leave := context.WithCancel(t.Context())
		observer.call = leave
		ran := false
		err := c.run(ctx, func(ctx context.Context) error {
			ran = true
			return workFor(time.Second)(ctx)
		})
		assert.Equal(t, ran, err == nil, "the work ran: %t, error: %v", ran, err)
	}, guard.Observe(observer))
}

func TestALockThatIsLostAtTheGrantGetsNoOvertime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, observer := memstore.New(), &atGrant{}
		n := newGuard(t, store, withExtraTime, guard.Observe(observer)).Name("x")
		observer.call = func() { assert.NoError(t, store.Lose(n)) }
		require.ErrorIs(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
			assert.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
			return nil
		}), guard.ErrLost)
	})
}

// A context has only one cause, so that of a caller who has left cannot show what happens later.
func TestALossEndsOvertimeAtOnce(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		require.ErrorIs(t, c.run(callerLeavingAfter(t.Context(), time.Second), func(ctx context.Context) error {
			time.Sleep(2 * time.Second)
			assert.NoError(t, c.store.Lose(c.locks.Name("x")))
			assert.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
			return context.Cause(ctx)
		}), guard.ErrLost)
	})
}

func TestExtendNamesALossInOvertime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		n := newGuard(t, store, withExtraTime).Name("x")
		lock, err := guard.Acquire(callerLeavingAfter(t.Context(), time.Second), n)
		require.NoError(t, err)
		time.Sleep(2 * time.Second)
		require.NoError(t, store.Lose(n))
		var lost *guard.LostError
		require.ErrorAs(t, lock.Extend(t.Context()), &lost)
		assert.ErrorIs(t, lock.Release(), lost)
	})
}

func TestMaxHoldEndsOvertime(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		began := time.Now()
		require.ErrorIs(t, c.run(callerLeavingAfter(t.Context(), time.Second), func(ctx context.Context) error {
			err := untilDone(ctx)
			assert.Equal(t, guard.Failed, guard.Classify(ctx, err))
			return err
		}), guard.ErrLost)
		assert.Equal(t, 5*time.Second, time.Since(began))
	}, guard.MaxHold(5*time.Second))
}

func TestAShutdownThatRunsOutOfTimeEndsOvertime(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		began := time.Now()
		ended := started(func() error { return c.run(callerLeavingAfter(t.Context(), time.Second), untilDone) })
		require.ErrorIs(t, shutdownWithin(t, c.locks, 5*time.Second), context.DeadlineExceeded)
		require.ErrorIs(t, <-ended, guard.ErrClosed)
		assert.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestAnInterruptionOfTheWorkAroundEndsOvertimeAtOnce(t *testing.T) {
	const interruptedAt = 5 * time.Second
	interruptions := map[string]func(*testing.T, *memstore.Store, *guard.Guard){
		"a loss": func(t *testing.T, store *memstore.Store, outer *guard.Guard) {
			require.NoError(t, store.Lose(outer.Name("x")))
		},
		"a shutdown of its Guard": func(t *testing.T, _ *memstore.Store, outer *guard.Guard) {
			require.Error(t, shutdownWithin(t, outer, 0))
		},
	}
	for name, interrupt := range interruptions {
		for caller, leavesAt := range map[string]time.Duration{"the caller stays": time.Hour, "the caller has left": time.Second} {
			for verb, around := range verbsWithOvertime {
				t.Run(name+"/"+caller+"/"+verb, func(t *testing.T) {
					bubble(t, func(t *testing.T) {
						store, began := memstore.New(), time.Now()
						outer, inner := newGuard(t, store), newGuard(t, memstore.New(), withExtraTime)
						ended := started(func() error {
							return around(callerLeavingAfter(t.Context(), leavesAt), outer, func(ctx context.Context) error {
								assert.ErrorIs(t, guard.Do(ctx, inner.Name("inner"), untilDone), guard.ErrLost)
								assert.Equal(t, interruptedAt, time.Since(began))
								return errWork
							})
						})
						time.Sleep(interruptedAt)
						interrupt(t, store, outer)
						require.ErrorIs(t, <-ended, errWork)
					})
				})
			}
		}
	}
}

// An errgroup cancels the context of all its functions with the error of one.
func TestTheInterruptionOfUnrelatedWorkDoesNotEndOvertime(t *testing.T) {
	for _, reason := range []string{guard.LostGone, guard.LostShutdown} {
		t.Run(reason, func(t *testing.T) {
			forEachVerb(t, func(t *testing.T, c callOfVerb) {
				group, fail := context.WithCancelCause(t.Context())
				time.AfterFunc(time.Second, func() { fail(&guard.LostError{Name: "unrelated", Reason: reason}) })
				require.NoError(t, c.run(group, workFor(extraTime)))
			})
		})
	}
}

func TestOvertimeLetsNoLossThroughWithoutCancel(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		outer := c.locks.Name("outer")
		require.ErrorIs(t, guard.Do(t.Context(), outer, func(ctx context.Context) error {
			shielded, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Hour)
			defer cancel()
			time.AfterFunc(time.Second, func() { assert.NoError(t, c.store.Lose(outer)) })
			assert.NoError(t, c.run(shielded, workFor(10*time.Minute)))
			return nil
		}), guard.ErrLost)
	})
}

func TestWorkInsideALeadersTermFinishesInAShutdown(t *testing.T) {
	forEachVerb(t, func(t *testing.T, c callOfVerb) {
		led := started(func() error {
			return guard.Lead(t.Context(), c.locks.Name("leader"), func(term context.Context) error {
				assert.NoError(t, c.run(term, workFor(10*time.Second)))
				assert.ErrorIs(t, context.Cause(term), guard.ErrClosed)
				return nil
			})
		})
		require.NoError(t, shutdownWithin(t, c.locks, time.Minute))
		require.ErrorIs(t, <-led, guard.ErrClosed)
	})
}

func TestAFailureThatIsDeclaredInOvertimeHasHandledItsTroubles(t *testing.T) {
	for name, row := range map[string]struct {
		takes time.Duration
		want  guard.Verdict
	}{
		"in its overtime":    {takes: 10 * time.Second, want: guard.Failed},
		"after its overtime": {takes: time.Hour, want: guard.Interrupted},
	} {
		t.Run(name, func(t *testing.T) {
			insideWork(t, 0, func(around context.Context, t *testing.T, g *guard.Guard, store *faults) {
				err := guard.Do(callerLeavingAfter(around, time.Second), g.With(withExtraTime).Name("x"), func(ctx context.Context) error {
					meetOutage(ctx, t, store, g.Name("optional"))
					_ = workFor(row.takes)(ctx)
					return retry.Permanent(errWork)
				})
				require.ErrorIs(t, err, errWork)
				assert.Equal(t, row.want, guard.Classify(around, errWork))
			})
		})
	}
}

// Work that is too late for its caller still returns nil, which must not hide the overload.
func TestAnOverloadedLockWithOvertimeServesItsCallersInTime(t *testing.T) {
	const lasts = 30 * time.Second
	inTime := 0
	for _, o := range (peak.Load{Times: 2, Lasts: lasts, Options: []guard.Option{withExtraTime}}).Play(t, guard.Do).Outcomes {
		assert.Equal(t, o.Ran, o.Finished, "work that has begun finishes")
		if o.Finished && o.Ended <= o.At+o.Timeout {
			inTime++
		}
	}
	capacity := int(lasts / peak.Work)
	assert.Greater(t, inTime, capacity*9/10)
}

// slowSaver is a store whose saved values take a while.
type slowSaver struct {
	*memstore.Store
	takes time.Duration
}

func (s slowSaver) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if err := workFor(s.takes)(ctx); err != nil {
		return guard.Saved{}, err
	}
	return s.Store.Load(ctx, l)
}

func TestOncePerDoesNotBeginForACallerThatHasLeftDuringItsPreparation(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const leavesAt = 100 * time.Millisecond
		n, began := newGuard(t, slowSaver{memstore.New(), 2 * leavesAt}, withExtraTime).Name("x"), time.Now()
		ran, err := guard.OncePer(callerLeavingAfter(t.Context(), leavesAt), n, time.Hour, nothing)
		assert.False(t, ran)
		require.ErrorIs(t, err, errCallerLeft)
		assert.Equal(t, leavesAt, time.Since(began))
		assert.True(t, ranNow(t, n, time.Hour), "the period is not used up")
	})
}

func TestAValueFromOvertimeIsCachedInSpiteOfAShortOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, runs := newFaults(), 0
		n := newGuard(t, store, withExtraTime).Name("x")
		refresh := func(ctx context.Context) (int, error) {
			runs++
			err := workFor(2 * time.Second)(ctx)
			store.mode.Store(refuses)
			time.AfterFunc(5*time.Second, func() { store.mode.Store(passes) })
			return runs, err
		}
		for _, ctx := range []context.Context{callerLeavingAfter(t.Context(), time.Second), t.Context()} {
			got, err := guard.Remember(ctx, n, time.Hour, refresh)
			require.NoError(t, err)
			assert.Equal(t, 1, got)
		}
	})
}

func TestWorkThatReachesItsMaxHoldInOvertimeKeepsItsTroublesToItself(t *testing.T) {
	insideWork(t, 0, func(around context.Context, t *testing.T, g *guard.Guard, store *faults) {
		n := g.With(withExtraTime, guard.MaxHold(10*time.Second)).Name("x")
		require.ErrorIs(t, guard.Do(callerLeavingAfter(around, time.Second), n, func(ctx context.Context) error {
			meetOutage(ctx, t, store, g.Name("optional"))
			return untilDone(ctx)
		}), guard.ErrLost)
		assert.Equal(t, guard.Failed, guard.Classify(around, errWork))
	})
}

func TestOncePerRecordsARunFromOvertimeInSpiteOfAShortOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := &unwritable{Store: memstore.New()}
		n := newGuard(t, store, withExtraTime).Name("x")
		time.AfterFunc(10*time.Second, func() { store.recovered.Store(true) })
		ran, err := guard.OncePer(callerLeavingAfter(t.Context(), time.Second), n, time.Hour, workFor(2*time.Second))
		require.NoError(t, err)
		assert.True(t, ran)
		assert.False(t, ranNow(t, n, time.Hour), "without the record, the next call would get an error")
	})
}

// unwritable is a store that saves one value, and then none until it has recovered.
type unwritable struct {
	*memstore.Store
	hasSaved, recovered atomic.Bool
}

func (s *unwritable) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if s.hasSaved.Swap(true) && !s.recovered.Load() {
		return guard.Version{}, broken()
	}
	return s.Store.Save(ctx, l, v)
}
