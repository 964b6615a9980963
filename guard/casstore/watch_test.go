package casstore_test

import (
	"context"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestWaitersDoWithoutAWatchThatFails(t *testing.T) {
	silenceLog(t)
	for name, fail := range map[string]func(end <-chan struct{}){
		"panic":  func(<-chan struct{}) { panic("boom") },
		"hang":   func(end <-chan struct{}) { <-end },
		"Goexit": func(<-chan struct{}) { runtime.Goexit() },
	} {
		bubble(t, func(t *testing.T, s *server) {
			end := make(chan struct{})
			defer close(end)
			tr := &trouble{method: "Watch", act: func() error { fail(end); return assert.AnError }}
			tr.on.Store(true)
			store := open(t, replica{client{server: s, before: tr.before}})
			l, start := acquire(t, store, "report"), time.Now()
			time.AfterFunc(time.Second, func() { assert.NoError(t, store.Release(t.Context(), l)) })
			require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("report"), nothing), name)
			assert.Less(t, time.Since(start), 4*time.Second, name)
			assert.Positive(t, s.count()["Watch"], name)
		})
	}
}

func TestAWatchThatHasReportedMayStaySilent(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		store := open(t, replica{client{server: s}})
		acquire(t, store, "report")
		require.ErrorIs(t, guard.Do(t.Context(), newGuard(t, store).Name("report").Wait(ttl-time.Second), nothing), guard.ErrHeld)
		assert.Equal(t, 1, s.count()["Watch"])
	})
}

func TestWatchesThatNeverReturnDoNotPileUp(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		end := make(chan struct{})
		defer close(end)
		tr := &trouble{method: "Watch", act: func() error { <-end; return assert.AnError }}
		tr.on.Store(true)
		store := open(t, replica{client{server: s, before: tr.before}})
		locks := newGuard(t, store)
		var callers sync.WaitGroup
		for i := range 2000 { // These take 20 s.
			name := strconv.Itoa(i)
			acquire(t, store, name)
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
				defer cancel()
				assert.Error(t, guard.Do(ctx, locks.Name(name), nothing))
			})
			time.Sleep(10 * time.Millisecond)
		}
		callers.Wait()
		assert.InDelta(t, 1024+10, s.count()["Watch"], 10)
	})
}

func TestCloseEndsAWaitWhoseWatchIgnoresItsContext(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		end := make(chan struct{})
		defer close(end)
		tr := &trouble{method: "Watch", act: func() error { <-end; return nil }}
		tr.on.Store(true)
		store := open(t, replica{client{server: s, before: tr.before}})
		acquire(t, store, "report")
		start := time.Now()
		time.AfterFunc(time.Second, func() { assert.NoError(t, store.Close()) })
		assert.ErrorContains(t, guard.Do(t.Context(), newGuard(t, store).Name("report"), nothing), "the store is closed")
		assert.Less(t, time.Since(start), 2*time.Second)
	})
}
