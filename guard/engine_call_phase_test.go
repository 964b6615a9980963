package guard_test

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
)

// life is the setting of one call for the name "x", whose moves are recorded.
type life struct {
	t      *testing.T
	store  *faults
	guard  *guard.Guard
	ctx    *guard.MoveRecorder
	cancel context.CancelFunc
}

// do makes the recorded call.
func (l life) do(work func(context.Context) error, opts ...guard.Option) error {
	return guard.Do(l.ctx, l.guard.With(opts...).Name("x"), work)
}

// localHolder lets another call of the same Guard hold the name.
func (l life) localHolder() *guard.Lock {
	lock, err := guard.Acquire(l.t.Context(), l.guard.Name("x"))
	assert.NoError(l.t, err)
	return lock
}

// outlastLease keeps the store silent until any lease has run out.
func (l life) outlastLease() {
	l.store.mode.Store(frozen)
	time.Sleep(time.Minute)
	l.store.mode.Store(passes)
}

// eventHook is an observer that calls f at the first event of a kind.
type eventHook struct {
	recorder
	kind guard.Kind
	f    func()
	once sync.Once
}

func (h *eventHook) Event(_ context.Context, e guard.Event) {
	if e.Kind == h.kind {
		h.once.Do(h.f)
	}
}

func onFirst(kind guard.Kind, f func()) guard.Option {
	return guard.Observe(&eventHook{kind: kind, f: f})
}

// lives has the ways in which a call can go, each with its phases and its error.
var lives = map[string]struct {
	phases string
	err    error
	play   func(life) error
}{
	"a free lock": {
		phases: "New Entering Asking Granted Working Done",
		play:   func(l life) error { return l.do(nothing) },
	},
	"a permit": {
		phases: "New Entering Asking Granted Working Done",
		play:   func(l life) error { return l.do(nothing, guard.AtMost(2)) },
	},
	"a kept lease": {
		phases: "New Entering Granted Working Done",
		play: func(l life) error {
			keep := guard.Keep(time.Second)
			for range 3 {
				assert.NoError(l.t, guard.Do(l.t.Context(), l.guard.With(keep).Name("x"), nothing))
			}
			return l.do(nothing, keep)
		},
	},
	"a wait for another process": {
		phases: "New Entering Asking Queued Granted Working Done",
		play: func(l life) error {
			rival(l.t, l.store, "x", time.Second)
			return l.do(nothing)
		},
	},
	"a hand-off": {
		phases: "New Entering Queued Granted Working Done",
		play: func(l life) error {
			holder := l.localHolder()
			return l.do(nothing, onFirst(guard.Waiting, func() { holder.Release() }))
		},
	},
	"a context that has ended": {
		phases: "New",
		err:    context.Canceled,
		play: func(l life) error {
			l.cancel()
			return l.do(nothing)
		},
	},
	"a closed Guard": {
		phases: "New",
		err:    guard.ErrClosed,
		play: func(l life) error {
			assert.NoError(l.t, l.guard.Close(l.t.Context()))
			return l.do(nothing)
		},
	},
	"no wait for a local holder": {
		phases: "New Entering Refused",
		err:    guard.ErrHeld,
		play: func(l life) error {
			defer l.localHolder().Release()
			return l.do(nothing, guard.NoWait())
		},
	},
	"no wait for another process": {
		phases: "New Entering Asking Refused",
		err:    guard.ErrHeld,
		play: func(l life) error {
			defer l.store.Release(l.t.Context(), rival(l.t, l.store, "x", time.Minute))
			return l.do(nothing, guard.NoWait())
		},
	},
	"a wait that reaches its limit": {
		phases: "New Entering Queued Refused",
		err:    guard.ErrHeld,
		play: func(l life) error {
			defer l.localHolder().Release()
			return l.do(nothing, guard.Wait(time.Second))
		},
	},
	"a turn that comes too late in an overload": {
		phases: "New Entering Queued PassedOver Refused",
		err:    guard.ErrHeld,
		play: func(l life) error {
			holder := overloadUntilCollapse(l.t, l.guard)
			time.AfterFunc(passedAfter, func() {
				startTimedCall(l.t.Context(), l.guard.Name("x"), 0)
				holder.Release()
			})
			ctx, cancel := context.WithTimeout(l.ctx.Context, peak.Timeout)
			defer cancel()
			l.ctx.Context = ctx
			return l.do(nothing)
		},
	},
	"a cancellation when its turn has come": {
		phases: "New Entering Queued Granted Forfeited Entering Refused",
		err:    context.Canceled,
		play: func(l life) error {
			holder := l.localHolder()
			return l.do(nothing, onFirst(guard.Waiting, func() {
				holder.Release()
				l.cancel()
			}))
		},
	},
	"a loss before the work": {
		phases: "New Entering Queued Granted Forfeited Entering Asking Granted Working Done",
		play: func(l life) error {
			holder := l.localHolder()
			return l.do(nothing, onFirst(guard.Waiting, func() {
				holder.Release()
				l.outlastLease()
			}))
		},
	},
	"a loss during the work": {
		phases: "New Entering Asking Granted Working Lost Done",
		err:    guard.ErrLost,
		play:   func(l life) error { return l.do(untilDone, guard.MaxHold(time.Second)) },
	},
	"Goexit during the first request": {
		phases: "New Entering Asking Refused",
		err:    errNotReturned,
		play: func(l life) error {
			l.store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				defer runtime.Goexit()
				return l.store.Store.Acquire(ctx, r)
			}
			return l.do(nothing)
		},
	},
	"Goexit in the queue": {
		phases: "New Entering Queued Refused",
		err:    errNotReturned,
		play: func(l life) error {
			defer l.localHolder().Release()
			return l.do(nothing, onFirst(guard.Waiting, runtime.Goexit))
		},
	},
	"Goexit when its turn has come": {
		phases: "New Entering Queued Granted Done",
		err:    errNotReturned,
		play: func(l life) error {
			holder := l.localHolder()
			return l.do(nothing, onFirst(guard.Waiting, func() {
				holder.Release()
				runtime.Goexit()
			}))
		},
	},
	"Goexit after a loss before the work": {
		phases: "New Entering Queued Granted Forfeited Done",
		err:    errNotReturned,
		play: func(l life) error {
			holder := l.localHolder()
			return l.do(nothing, onFirst(guard.Waiting, func() {
				guard.PassOnALostLease(holder)
				runtime.Goexit()
			}))
		},
	},
	"Goexit when the grant is reported": {
		phases: "New Entering Asking Granted Working Done",
		err:    errNotReturned,
		play:   func(l life) error { return l.do(nothing, onFirst(guard.Granted, runtime.Goexit)) },
	},
	"Goexit after a loss while the grant is reported": {
		phases: "New Entering Asking Granted Working Lost Done",
		err:    errNotReturned,
		play: func(l life) error {
			return l.do(nothing, guard.MaxHold(time.Second), onFirst(guard.Granted, func() {
				time.Sleep(2 * time.Second)
				runtime.Goexit()
			}))
		},
	},
	"tracked work": {
		phases: "New Tracked Done",
		play: func(l life) error {
			_, done, err := l.guard.Track(l.ctx)
			if err == nil {
				done()
			}
			return err
		},
	},
}

// movesThrough returns the moves from each of the phases to the next.
func movesThrough(phases string) (moves []string) {
	names := strings.Fields(phases)
	for i, to := range names[1:] {
		moves = append(moves, names[i]+" --> "+to)
	}
	return moves
}

func TestACallMovesThroughItsPhasesAndLeavesNothingBehind(t *testing.T) {
	for name, row := range lives {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				store := newFaults()
				l := life{t: t, store: store, guard: newGuard(t, store), ctx: &guard.MoveRecorder{Context: ctx}, cancel: cancel}

				err := errNotReturned
				alone(func() { err = row.play(l) })

				assert.ErrorIs(t, err, row.err)
				require.NoError(t, l.guard.Close(t.Context()))
				assert.Equal(t, movesThrough(row.phases), l.ctx.Moves)
				assert.Zero(t, guard.Queues(l.guard))
				assert.True(t, free(t, store.Store, "x"))
			})
		})
	}
}

func TestTheLivesOfCallsReachEveryMove(t *testing.T) {
	var reached []string
	for _, row := range lives {
		reached = append(reached, movesThrough(row.phases)...)
	}
	slices.Sort(reached)
	assert.ElementsMatch(t, guard.Moves(), slices.Compact(reached))
}
