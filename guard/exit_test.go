package guard_test

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// exits is an observer that ends the goroutine at the first event of a kind, as a test
// does that fails there.
type exits struct {
	recorder
	kind guard.Kind
	once sync.Once
}

func (e *exits) Event(ctx context.Context, ev guard.Event) {
	e.recorder.Event(ctx, ev)
	if ev.Kind == e.kind {
		e.once.Do(runtime.Goexit)
	}
}

// alone runs f on a goroutine of its own and waits for its end.
func alone(f func()) {
	var one sync.WaitGroup
	one.Go(f)
	one.Wait()
}

// What ends its goroutine in an observer or a layer once left its lease behind, renewed
// for ever, or a line that nobody asked for.
func TestAGoroutineThatExitsLeavesNothingBehind(t *testing.T) {
	for _, kind := range []guard.Kind{guard.Waiting, guard.Granted, guard.HandedOn} {
		t.Run("observer "+kind.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				g := newGuard(t, store, guard.TTL(time.Second), guard.Observe(&exits{kind: kind}))
				var all sync.WaitGroup
				for range 5 {
					all.Go(func() {
						_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error { time.Sleep(time.Millisecond); return nil })
					})
				}
				all.Wait()
				require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
				require.NoError(t, g.Close(t.Context()))
				assert.True(t, free(t, store, "a"))
			})
		})
	}
	for _, verb := range []string{"acquire", "release"} {
		t.Run("layer "+verb, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				var once sync.Once
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					l, err := store.Store.Acquire(ctx, r)
					if verb == "acquire" {
						once.Do(runtime.Goexit)
					}
					return l, err
				}
				store.release = func(ctx context.Context, l guard.Lease) error {
					if verb == "release" {
						once.Do(runtime.Goexit)
					}
					return store.Store.Release(ctx, l)
				}
				g := newGuard(t, store)
				alone(func() { _ = guard.Do(t.Context(), g.Name("a"), nothing) })
				require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
				require.NoError(t, g.Close(t.Context()))
				assert.True(t, free(t, store, "a"))
			})
		})
	}
}

type badBackoff func()

func (b badBackoff) NextBackOff() time.Duration { b(); return 0 }
func (badBackoff) Reset()                       {}

// A retry policy runs on its caller's goroutine. A panic ends the schedule, and runtime.Goexit ends the
// goroutine. Neither may end the process, block the Guard or leave the call in its queue.
func TestABadRetryPolicyCostsItsOwnCallsOnly(t *testing.T) {
	bug := func() { panic("a bug") }
	for name, row := range map[string]struct {
		policy retry.Policy
		want   error
	}{
		"panics at the start": {func() retry.Backoff { bug(); return nil }, guard.ErrHeld},
		"panics later":        {func() retry.Backoff { return badBackoff(bug) }, guard.ErrHeld},
		"exits at the start":  {func() retry.Backoff { runtime.Goexit(); return nil }, errNotReturned},
		"exits later":         {func() retry.Backoff { return badBackoff(runtime.Goexit) }, errNotReturned},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				poll(store)
				g := newGuard(t, store)
				bad := g.Class("bad", guard.Backoff(row.policy))
				rival(t, store, "bad/a", time.Minute)
				good := startCall(t, g.Class("bad").Name("a"))
				results := []error{errNotReturned, errNotReturned, errNotReturned}
				var all sync.WaitGroup
				for i := range results {
					all.Go(func() { results[i] = guard.Do(t.Context(), bad.Name("a"), nothing) })
				}
				all.Wait()
				for _, err := range results {
					assert.ErrorIs(t, err, row.want)
				}
				require.NoError(t, guard.Do(t.Context(), g.Name("b"), nothing))
				require.NoError(t, (<-good).err, "a call for the same name with another policy")
				assert.Zero(t, guard.Queues(g))
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

var errNotReturned = errors.New("the call has not returned")

// A caller gives up in the moment in which the name becomes free, and tries again at once.
// It once waited for what had been told before: up to the whole lease of the last holder.
func TestWhoTriesAgainAtOnceAsksAnew(t *testing.T) {
	const way = 5 * time.Millisecond // to the store, and back
	for _, late := range []time.Duration{2 * time.Millisecond, 7 * time.Millisecond} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.acquire = func(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
				for range 2 {
					select {
					case <-time.After(way):
					case <-ctx.Done():
						return guard.Lease{}, context.Cause(ctx)
					}
					if l.Owner == "" && err == nil {
						l, err = store.Store.Acquire(ctx, r)
					}
				}
				return l, err
			}
			g := newGuard(t, store)
			l := rival(t, store.Store, "a", 30*time.Second)
			time.AfterFunc(time.Second, func() { _ = store.Store.Release(context.Background(), l) })
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("a").Wait(time.Second+late), nothing), guard.ErrHeld)
			start := time.Now()
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
			assert.Less(t, time.Since(start), time.Second)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

// Whoever stood first in the store's line has died, and the name is free.
func TestADeadWaiterInFrontDoesNotBlockAFreeName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		l := rival(t, store, "a", time.Minute)
		_, err := store.Acquire(t.Context(), guard.Request{Name: "a", Owner: "deaddeaddeaddeaddead22", TTL: time.Minute, Queue: true})
		require.ErrorIs(t, err, guard.ErrHeld)
		require.NoError(t, store.Release(t.Context(), l))
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("a"), nothing))
		assert.Less(t, time.Since(start), 3*time.Second)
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

// The store granted the lease to the line itself, whose goroutine ended before it heard of that.
func TestALayerThatExitsAfterAGrantLeavesNothingBehind(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			if store.acquires.Load() == 2 {
				runtime.Goexit()
			}
			return l, err
		}
		g := newGuard(t, store)
		go func() {
			_ = guard.Do(t.Context(), g.Name("x"), func(context.Context) error { time.Sleep(time.Second); return nil })
		}()
		time.Sleep(time.Millisecond)
		err := guard.Do(t.Context(), g.With(guard.Fair()).Name("x"), nothing) // waits, and needs a lease of its own
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "x"))
	})
}
