package cas_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// unanswering is a backend that leaves its next reads without an answer.
type unanswering struct {
	posting

	toIgnore       atomic.Int32
	reads, waiting atomic.Int32
}

func (u *unanswering) Read(ctx context.Context, name string) (cas.Row, error) {
	u.reads.Add(1)
	if u.toIgnore.Add(-1) < 0 {
		return u.posting.Read(ctx, name)
	}
	u.waiting.Add(1)
	defer u.waiting.Add(-1)
	<-ctx.Done()
	return cas.Row{}, ctx.Err()
}

// askInVain sends that many acquisitions of new names at once, and returns when they have run out of time.
func askInVain(t *testing.T, s *cas.Store, calls int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
	defer cancel()
	for i := range calls {
		go func() { _, _ = s.Acquire(ctx, request(fmt.Sprint(i))) }()
	}
	<-ctx.Done()
	synctest.Wait()
}

// This includes the previews that still wait for their turn among the polls.
func TestPreviewsEndWithTheirCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		backend := &unanswering{posting: posting{link{server: newServer()}}}
		backend.slowDown(5 * time.Second)
		time.AfterFunc(100*time.Millisecond, func() { backend.toIgnore.Store(1000) }) // The calls have read by then.
		askInVain(t, open(t, backend), 100)
		require.Greater(t, backend.reads.Load(), int32(100), "there were previews")
		assert.Zero(t, backend.waiting.Load())
		backend.reads.Store(0)
		time.Sleep(time.Minute)
		assert.Zero(t, backend.reads.Load())
	})
}

func TestASilentServerGetsOnePreviewForAllCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &unanswering{posting: posting{link{server: newServer()}}}
		backend.toIgnore.Store(1000)
		askInVain(t, open(t, backend), 100)
		assert.EqualValues(t, 100+1, backend.reads.Load())
	})
}

func TestAPreviewGetsARefusalPastEachDeadConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &unanswering{posting: posting{link{server: newServer()}}}
		acquire(t, backend.client(t, 0), request("x"))
		name := lockOn(t, open(t, backend))
		for range 2 {
			backend.toIgnore.Store(1)
			ran, err := guard.Try(t.Context(), name, nothing)
			require.NoError(t, err)
			assert.False(t, ran)
			time.Sleep(15 * time.Second)
		}
	})
}

func TestEachCallBehindASlowWriteGetsAPreview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const names = 5
		server := newServer()
		for i := range names {
			acquire(t, server.client(t, 0), request(fmt.Sprint(i)))
		}
		s := open(t, posting{link{server: server, trip: 2 * time.Millisecond}})
		server.slowDown(time.Second)
		acquire(t, s, request("other")) // The store now expects slow writes, and starts no second worker beside one.
		var all sync.WaitGroup
		for i := range names {
			waiter, try := request(fmt.Sprint(i)), request(fmt.Sprint(i))
			waiter.Owner, waiter.Queue, try.Owner = "waiter", true, "try"
			all.Go(func() { _, _ = s.Acquire(t.Context(), waiter) })
			all.Go(func() {
				time.Sleep(10 * time.Millisecond)
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				defer cancel()
				_, err := s.Acquire(ctx, try)
				assert.ErrorIs(t, err, guard.ErrHeld)
			})
		}
		all.Wait()
		time.Sleep(time.Minute)
	})
}
