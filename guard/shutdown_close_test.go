package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestCloseEndsWaitersLetsWorkEndAndNamesWhatIsLeft(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.TTL(time.Second))
		working := make(chan error)
		go func() {
			working <- guard.Do(t.Context(), g.Name("work"), func(ctx context.Context) error {
				time.Sleep(10 * time.Second)
				return ctx.Err()
			})
		}()
		synctest.Wait()
		rival(t, store, "taken", time.Hour)
		waiters := make(chan error)
		for _, name := range []string{"work", "taken", "taken"} {
			go func() { waiters <- guard.Do(t.Context(), g.Name(name), nothing) }()
			synctest.Wait()
		}
		ctx, cancel := context.WithTimeoutCause(t.Context(), 2*time.Second, errWork)
		defer cancel()
		closed := make(chan error)
		start := time.Now()
		go func() { closed <- g.Close(ctx) }()
		for range 3 {
			require.ErrorIs(t, <-waiters, guard.ErrClosed)
		}
		assert.Zero(t, time.Since(start))
		n := store.acquires.Load()
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("new"), nothing), guard.ErrClosed)
		assert.Equal(t, n, store.acquires.Load())

		err := <-closed
		assert.Equal(t, 2*time.Second, time.Since(start))
		require.ErrorIs(t, err, errWork)
		assert.ErrorContains(t, err, "\n\twork held with token")
		assert.False(t, free(t, store, "work"), "nothing is released under running work")
		require.NoError(t, g.Close(t.Context()), "again, and it waits")
		assert.Equal(t, 10*time.Second, time.Since(start))
		require.NoError(t, <-working, "the lease was renewed all the time")
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestGrantThatArrivesAfterCloseIsGivenBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(time.Second)
			return store.Store.Acquire(ctx, r)
		}
		g := newGuard(t, store)
		done := make(chan error)
		go func() {
			done <- guard.Do(t.Context(), g.Name("a"), func(context.Context) error { t.Error("ran"); return nil })
		}()
		synctest.Wait()
		require.NoError(t, g.Close(t.Context()))
		require.ErrorIs(t, <-done, guard.ErrClosed)
		assert.True(t, free(t, store.Store, "a"))
	})
}

// A question that a silent service does not answer does not keep a waiter from
// leaving, nor those behind it.
func TestCloseEndsWaitersWhoseQuestionIsOnItsWay(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := silentAfter(1)
		g := newGuard(t, store)
		rival(t, store.Store, "a", 500*time.Millisecond)
		waiters := make(chan error)
		for range 3 {
			go func() { waiters <- guard.Do(t.Context(), g.Name("a"), nothing) }()
			synctest.Wait()
		}
		time.Sleep(time.Second)
		require.Equal(t, int32(2), store.acquires.Load(), "the second question is on its way")
		store.mode.Store(frozen)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go func() { _ = g.Close(ctx) }()
		start := time.Now()
		for range 3 {
			err := <-waiters
			require.ErrorIs(t, err, guard.ErrClosed)
			require.NotErrorIs(t, err, guard.ErrHeld)
		}
		assert.Zero(t, time.Since(start))
		store.mode.Store(passes)
		require.NoError(t, g.Close(t.Context()))
	})
}

// A name may be held together, and work may go on after MaxHold.
func TestCloseListsWhatItWaitsFor(t *testing.T) {
	for name, p := range map[string]guard.Option{"Shared": guard.Shared(), "MaxHold": guard.MaxHold(time.Second)} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, memstore.New(), p)
				h, err := guard.Acquire(t.Context(), g.Name("a-name"))
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				err = g.Close(ctx)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				assert.ErrorContains(t, err, "a-name")
				_ = h.Release()
			})
		})
	}
}

// Not even if the lock is passed on before those who wait have heard of the end.
func TestNoWorkBeginsAfterClose(t *testing.T) {
	begun := 0
	for range 100 {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, memstore.New())
			h, err := guard.Acquire(t.Context(), g.Name("a"))
			require.NoError(t, err)
			go func() {
				_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error { begun++; return nil })
			}()
			synctest.Wait() // it waits
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			require.Error(t, g.Close(ended)) // "ends the wait of all who wait with it"
			_ = h.Release()
			require.NoError(t, g.Close(t.Context()))
		})
	}
	if begun > 0 {
		t.Errorf("%d of 100 waiting calls ran after Close", begun)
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
