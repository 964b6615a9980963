package guard_test

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// refusedError is what a store says of a request that never left it.
type refusedError struct{ error }

func (refusedError) Refused() bool   { return true }
func (e refusedError) Unwrap() error { return e.error }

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

// A panic below the Guard costs one call. It once left a line that nobody asked for.
func TestAPanicOfTheStoreCostsOneCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var panics atomic.Int32
		fail := func() {
			if panics.Add(-1) >= 0 {
				panic("a bug")
			}
		}
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			fail()
			return l, err
		}
		store.release = func(ctx context.Context, l guard.Lease) error { fail(); return store.Store.Release(ctx, l) }
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			fail()
			return store.Store.Renew(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(time.Second))

		panics.Store(1)
		err := guard.Do(t.Context(), g.Name("a"), nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.ErrorContains(t, err, "a bug")
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			panics.Store(1)
			time.Sleep(3 * time.Second)
			assert.Negative(t, panics.Load(), "a renewal panicked")
			panics.Store(1) // and the release will
			return ctx.Err()
		}))
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "a"))
	})
}

// The work ran, so its loss must not look like a lock that was not acquired, nor like
// the end of a context that never ended.
func TestALossMatchesNothingElse(t *testing.T) {
	for _, failure := range []error{broken(), context.DeadlineExceeded, context.Canceled, guard.ErrHeld} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, failure }
			err := guard.Do(t.Context(), newGuard(t, store, guard.TTL(time.Second)).Name("a"), untilDone)
			require.ErrorIs(t, err, guard.ErrLost)
			assert.NotErrorIs(t, err, failure)
			lost, _ := errors.AsType[*guard.LostError](err)
			assert.ErrorIs(t, lost.Err, failure)
		})
	}
}

// A tracer that is shut down right after Close once missed the last span.
func TestCloseReturnsAfterTheLastEndWasTold(t *testing.T) {
	for range 500 {
		bubble(t, func(t *testing.T) {
			seen := &recorder{}
			g := newGuard(t, newFaults(), guard.Observe(seen))
			inside := make(chan struct{})
			go func() {
				_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error { close(inside); return nil })
			}()
			<-inside
			require.NoError(t, g.Close(t.Context()))
			assert.Len(t, seen.outcomes, len(seen.calls))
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
