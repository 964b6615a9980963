package runs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// fill enters w until it is full, and returns how many checks that took.
func fill(w *runs.Window) (entered int) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for w.Enter(ended) {
		entered++
	}
	return entered
}

func times(n int, f func()) {
	for range n {
		f()
	}
}

func TestAWindowFollowsTheTimeThatReadsSpendInAQueue(t *testing.T) {
	const trip = 300 * time.Millisecond
	for _, tc := range []struct {
		queueing    time.Duration
		reads, want int
	}{
		{queueing: 199 * time.Millisecond, reads: 10, want: 60},
		{queueing: 200 * time.Millisecond, reads: 10, want: 50},
		{queueing: 400 * time.Millisecond, reads: 10, want: 50},
		{queueing: 401 * time.Millisecond, reads: 10, want: 40},
		{queueing: 0, reads: 1000, want: 512},
		{queueing: time.Second, reads: 1000, want: 16},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w runs.Window
			assert.Equal(t, 16, fill(&w))
			times(16, w.Leave)
			times(34, func() { w.Answered(trip) })
			times(tc.reads, func() { w.Answered(trip + tc.queueing) })
			assert.Equal(t, tc.want, fill(&w), "after %d reads that queued for %v", tc.reads, tc.queueing)
		})
	}
}

// A job that is due every second must not keep the Window wide for the next rush, nor a slower link keep it narrow.
func TestEachBurstStartsWithASmallWindowAndMeasuresTheLinkAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w runs.Window
		inside := fill(&w)
		times(100, func() { w.Answered(0) })
		time.Sleep(time.Minute) // A burst lasts for as long as its checks do.
		times(inside+fill(&w), w.Leave)
		for range 5 {
			time.Sleep(500 * time.Millisecond)
			assert.True(t, w.Enter(t.Context()))
			w.Answered(0)
			w.Leave()
		}
		assert.Equal(t, 16, fill(&w))
		w.Answered(time.Second)
		assert.Equal(t, 1, fill(&w))
	})
}

func TestWaitersAreAdmittedAsRoomBecomesFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w runs.Window
		fill(&w)
		ctx, cancel := context.WithCancel(t.Context())
		entered := make(chan bool, 4)
		times(cap(entered), func() { go func() { entered <- w.Enter(ctx) }() })
		for _, makeRoom := range []func(){w.Leave, w.Widen, func() { w.Answered(0) }} {
			synctest.Wait()
			assert.Empty(t, entered)
			makeRoom()
			assert.True(t, <-entered)
		}
		cancel()
		assert.False(t, <-entered)
		w.Leave()
		assert.Equal(t, 1, fill(&w), "a waiter that has left takes no room")
	})
}

func TestChecksBeyondThePermitsWaitAndCountAsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w runs.Window
		times(512, func() { assert.True(t, w.TakePermit(t.Context())) })
		assert.Zero(t, w.Backlog())
		ctx, cancel := context.WithCancel(t.Context())
		taken := make(chan bool, 2)
		times(cap(taken), func() { go func() { taken <- w.TakePermit(ctx) }() })
		synctest.Wait()
		assert.Equal(t, 2, w.Backlog())
		w.ReturnPermit()
		assert.True(t, <-taken)
		cancel()
		assert.False(t, <-taken)
		assert.Zero(t, w.Backlog())
	})
}

func TestAWindowIsCongestedForTwoSecondsAfterAReadHasQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w runs.Window
		fill(&w)
		w.Answered(time.Second)
		assert.False(t, w.IsCongested(), "a distant store is not congested")
		w.Answered(1200 * time.Millisecond)
		time.Sleep(2*time.Second - time.Nanosecond)
		assert.True(t, w.IsCongested())
		time.Sleep(time.Nanosecond)
		assert.False(t, w.IsCongested())
	})
}
