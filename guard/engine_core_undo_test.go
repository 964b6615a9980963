package guard_test

import (
	"bytes"
	"context"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestCancelledAcquireIsUndone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var asked guard.Request
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			asked = r
			_, err := store.Store.Acquire(ctx, r) // granted, but the caller will not hear of it
			require.NoError(t, err)
			return guard.Lease{}, hang(ctx)
		}
		g := newGuard(t, store)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		start := time.Now()
		err := guard.Do(ctx, g.Name("a"), func(context.Context) error { t.Error("ran"); return nil })
		assert.Equal(t, time.Second, time.Since(start))
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, guard.ErrHeld)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "a"))
		_, err = store.Store.Acquire(t.Context(), asked)
		require.ErrorIs(t, err, guard.ErrLost, "a late copy of the request is refused")
	})
}

type unsent struct{ error }

func (e unsent) Unwrap() error { return e.error }
func (unsent) Refused() bool   { return true }

// In an outage thousands may give up whose requests were never sent.
func TestWhatWasNeverSentIsNotUndone(t *testing.T) {
	for name, tc := range map[string]struct {
		cause  error
		answer func(cause error) error
		undone int32
	}{
		"it was not sent":                 {context.Canceled, func(cause error) error { return unsent{cause} }, 0},
		"it may have been granted":        {context.Canceled, func(cause error) error { return cause }, 1},
		"the cause is of another request": {unsent{errWork}, func(cause error) error { return cause }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				f := newFaults()
				f.acquire = func(ctx context.Context, _ guard.Request) (guard.Lease, error) {
					return guard.Lease{}, tc.answer(hang(ctx))
				}
				g := newGuard(t, f)
				ctx, cancel := context.WithCancelCause(t.Context())
				time.AfterFunc(time.Second, func() { cancel(tc.cause) })
				require.Error(t, guard.Do(ctx, g.Name("a"), nothing))
				require.NoError(t, g.Close(t.Context()))
				require.Equal(t, tc.undone, f.releases.Load())
			})
		})
	}
}

// goroutinesInBubbles leaves out the goroutines that the timers of earlier tests start in real time.
func goroutinesInBubbles() int {
	stacks := make([]byte, 4<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte(", synctest bubble "))
}

// What was never sent needs no clean-up, and what was needs one goroutine for all of
// it. Each failed call once left one of its own for 30 s, and Close waited for them.
func TestFailedCallsLeaveAtMostOneGoroutine(t *testing.T) {
	for name, sent := range map[string]bool{"never sent": false, "perhaps granted": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
					if sent {
						return guard.Lease{}, broken()
					}
					return guard.Lease{}, refusedError{broken()}
				}
				store.release = func(context.Context, guard.Lease) error { return broken() }
				g := newGuard(t, store, guard.NoWait())
				before := goroutinesInBubbles()
				require.Positive(t, before)
				for range 1000 {
					require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrUnavailable)
				}
				synctest.Wait()
				left := goroutinesInBubbles() - before
				start := time.Now()
				err := g.Close(t.Context())
				if !sent {
					assert.LessOrEqual(t, left, 0)
					require.NoError(t, err)
					assert.Zero(t, time.Since(start))
					return
				}
				assert.LessOrEqual(t, left, 1)
				require.ErrorIs(t, err, guard.ErrUnavailable)
				assert.LessOrEqual(t, time.Since(start), 2*time.Second)
			})
		})
	}
}

// All that an outage left behind is given back soon after it.
func TestAfterAnOutageEverythingIsGivenBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var down atomic.Bool
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			if down.Load() {
				return guard.Lease{}, broken() // granted, and nobody hears of it
			}
			return l, err
		}
		store.release = func(ctx context.Context, l guard.Lease) error {
			if down.Load() {
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(24*time.Hour), guard.NoWait())
		down.Store(true)
		names := []string{"a", "b", "c", "d", "e", "f", "g"}
		for range 100 {
			for _, n := range names {
				require.Error(t, guard.Do(t.Context(), g.Name(n), nothing))
			}
		}
		time.Sleep(5 * time.Minute)
		down.Store(false)
		time.Sleep(2 * time.Second)
		for _, n := range names {
			assert.True(t, free(t, store.Store, n))
		}
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestOneSilentServerKeepsNoNamesOfOthersTaken(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if strings.HasPrefix(r.Name, "dead") {
				return guard.Lease{}, hang(ctx)
			}
			return f.Store.Acquire(ctx, r)
		}
		f.release = func(ctx context.Context, l guard.Lease) error {
			if strings.HasPrefix(l.Name, "dead") {
				return hang(ctx)
			}
			return f.Store.Release(ctx, l)
		}
		g := newGuard(t, f, guard.TTL(time.Hour), guard.MaxHold(10*time.Second))
		for i := range 300 { // calls that their callers gave up
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_ = guard.Do(ctx, g.Name("dead", string(rune('A'+i))), nothing)
			}()
		}
		time.Sleep(5 * time.Second)
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), untilDone), guard.ErrLost) // MaxHold
		start := time.Now()
		for !free(t, f.Store, "a") {
			time.Sleep(time.Second)
		}
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("free after %v, though its server answers at once", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_ = g.Close(ctx)
	})
}
