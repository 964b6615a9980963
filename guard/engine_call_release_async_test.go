package guard_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestAReleaseBehindTheCallCostsItsCallerNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := distant()
		g := newGuard(t, store, guard.ReleaseWithin(0))
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
		assert.Equal(t, 10*time.Millisecond, time.Since(start))
		assert.False(t, free(t, store.Store, "x"))
		require.NoError(t, g.Close(t.Context()))
		assert.Equal(t, 20*time.Millisecond, time.Since(start), "Close waits for it")
		assert.True(t, free(t, store.Store, "x"))
	})
}

func TestTryRunsRightAfterAReleaseBehindTheCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := distant()
		g := newGuard(t, store, guard.ReleaseWithin(0))
		for range 1000 {
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
			ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
			require.NoError(t, err)
			require.True(t, ran)
		}
		require.NoError(t, g.Close(t.Context()))
		assert.Equal(t, int32(2000), store.acquires.Load(), "none was in vain")
	})
}

// An uncaught panic ends the process, and with it all that goes on behind the call.
func TestAPanicWaitsForItsRelease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := distant()
		var seen recorder
		g := newGuard(t, store, guard.ReleaseWithin(0), guard.Observe(&seen))
		assert.PanicsWithValue(t, "x", func() {
			_ = guard.Do(t.Context(), g.Name("x"), func(context.Context) error { panic("x") })
		})
		assert.True(t, free(t, store.Store, "x"))
		assert.Equal(t, "panic", seen.last(t).ErrorType)
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestALossFoundBehindTheCallIsToldToObservers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var seen recorder
		g := newGuard(t, store, guard.ReleaseWithin(0), guard.Observe(&seen))
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
			_, err := store.Store.Acquire(t.Context(), guard.Request{Name: "x", Owner: "r", TTL: time.Second})
			var held *guard.HeldError
			require.ErrorAs(t, err, &held)
			return store.Store.(guard.Inspector).Break(t.Context(), "x", held.Token)
		}))
		require.NoError(t, g.Close(t.Context()))
		assert.Equal(t, []guard.Kind{guard.Granted, guard.Lost}, seen.kinds())
		assert.Equal(t, "lost", seen.last(t).ErrorType)
	})
}

// A server that is away keeps no caller waiting, and the name is given back once it answers.
func TestAReleaseBehindTheCallIsRepeated(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.ReleaseWithin(0))
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
			store.mode.Store(frozen)
			return nil
		}))
		time.Sleep(10 * time.Second)
		store.mode.Store(passes)
		time.Sleep(3 * time.Second)
		assert.True(t, free(t, store.Store, "x"))
		require.NoError(t, g.Close(t.Context()))
	})
}

// Nobody has the name: the server has not confirmed that it is free.
func TestAnOutageBehindTheCallIsNotHeld(t *testing.T) {
	for name, o := range map[string]guard.Option{"ReleaseWithin(0)": guard.ReleaseWithin(0), "Keep": guard.Keep(time.Millisecond)} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				g := newGuard(t, store, o)
				use(t, g, 5, nothing)
				use(t, g, 1, func(context.Context) error { store.mode.Store(frozen); return nil })
				time.Sleep(5 * time.Millisecond)
				_, err := guard.Try(t.Context(), g.Name("x"), nothing)
				require.ErrorIs(t, err, guard.ErrUnavailable)
				err = guard.Do(t.Context(), g.With(guard.Wait(100*time.Millisecond)).Name("x"), nothing)
				require.ErrorIs(t, err, guard.ErrUnavailable)
				store.mode.Store(passes)
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

// finished is a context that its framework uses for another request after the call, as gin does.
type finished struct {
	context.Context
	over atomic.Bool
	late atomic.Int32
}

func (f *finished) Value(key any) any {
	if f.over.Load() {
		f.late.Add(1)
	}
	return f.Context.Value(key)
}

func TestNobodyUsesTheCallersContextAfterTheCall(t *testing.T) {
	for name, o := range map[string]guard.Option{"ReleaseWithin(0)": guard.ReleaseWithin(0), "Keep": guard.Keep(time.Second)} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.release = func(ctx context.Context, l guard.Lease) error {
					_ = ctx.Value(store) // as a hook for traces does
					return store.Store.Release(ctx, l)
				}
				g := newGuard(t, store, o)
				var contexts []*finished
				for range 5 {
					ctx := &finished{Context: t.Context()}
					contexts = append(contexts, ctx)
					require.NoError(t, guard.Do(ctx, g.Name("x"), nothing))
					ctx.over.Store(true)
				}
				require.NoError(t, g.Close(t.Context()))
				for _, ctx := range contexts {
					assert.Zero(t, ctx.late.Load())
				}
			})
		})
	}
}

func TestAnOutageBehindACallIsNotTakenForAHolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.ReleaseWithin(0))
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error { store.mode.Store(refuses); return nil }))
		err := guard.Do(t.Context(), g.Name("x").Wait(200*time.Millisecond), nothing)
		assert.ErrorIs(t, err, guard.ErrUnavailable)
		assert.NotErrorIs(t, err, guard.ErrHeld)
		store.mode.Store(passes)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The line does not know who has one of several places, so a call would meet one that has returned.
func TestWithSeveralPlacesNothingIsReleasedBehindTheCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			time.Sleep(5 * time.Millisecond)
			return store.Store.Release(ctx, l)
		}
		g := newGuard(t, store, guard.ReleaseWithin(0), guard.AtMost(1))
		for range 2 {
			ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
			require.NoError(t, err)
			assert.True(t, ran)
		}
		require.NoError(t, g.Close(t.Context()))
	})
}
