package runs

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"
)

// These numbers were chosen in a model of 2 to 30 replicas, on stores that serve 100 to 10,000 requests a second.
const (
	// A Window starts each burst with minSize. A larger one would save round trips, and overload a slow store.
	minSize, maxSize = 16, 512

	// The time by which a read exceeds the quickest one counts as queueing. These limits keep that below the second after
	// which a request is repeated, although a growing Window overshoots by a factor of about three. Between them the size
	// stays, so that jitter alone does not shrink it.
	growBelow, shrinkAbove = 200 * time.Millisecond, 400 * time.Millisecond

	// A burst is over once no more than half of a Window has been in use for this long.
	burstGap = time.Second

	// A store counts as congested for this long after a read has queued. That outlasts the other requests of a check.
	congestionLasts = 2 * time.Second
)

// WindowOf returns the Window of the Guard that has made a valid guard.Name. Only the initialization of
// package guard sets it.
var WindowOf func(name fmt.Stringer) *Window

// Window limits how many jobs of a Guard check at once whether they are due, so that their requests do not queue until
// they time out. Like the congestion window of TCP, it starts small, grows with each quick read, and shrinks with
// each slow one. All replicas see the same queue at the store, so together they also send no more than it can serve.
// Guards share no limit, since a slow store would use it up at the cost of the jobs on another.
//
// The zero value is ready, and all methods may be called concurrently.
type Window struct {
	mu      sync.Mutex
	size    int
	paced   semaphore // It admits up to size checks.
	permits semaphore // It admits up to maxSize, including those that have stopped waiting for paced.

	busy     time.Time     // More than half of the size was last in use then.
	queued   time.Time     // A read that had queued was last answered then.
	quickest time.Duration // The quickest read of this burst stands for the round trip.
}

// Enter waits for room, and reports false if ctx ends first. After true, the caller must call Leave.
func (w *Window) Enter(ctx context.Context) bool {
	w.mu.Lock()
	w.noteUse()
	if time.Since(w.busy) > burstGap { // What the last burst has shown of the store is out of date.
		w.size, w.quickest = minSize, math.MaxInt64
	}
	admitted := w.paced.enterOrQueue(w.size)
	w.mu.Unlock()
	return w.await(ctx, &w.paced, admitted)
}

// Leave ends a check that was admitted.
func (w *Window) Leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noteUse()
	w.paced.leave(w.size)
}

// TakePermit waits until fewer checks are in progress than the largest size allows, and reports false if ctx ends
// first. A check needs a permit whether or not Enter has admitted it. After true, the caller must call ReturnPermit.
func (w *Window) TakePermit(ctx context.Context) bool {
	w.mu.Lock()
	admitted := w.permits.enterOrQueue(maxSize)
	w.mu.Unlock()
	return w.await(ctx, &w.permits, admitted)
}

// ReturnPermit ends a check that has a permit.
func (w *Window) ReturnPermit() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.permits.leave(maxSize)
}

// await reports whether s has admitted a check before ctx has ended. admitted is the result of enterOrQueue.
func (w *Window) await(ctx context.Context, s *semaphore, admitted chan struct{}) bool {
	if admitted == nil {
		return true
	}
	select {
	case <-admitted:
		return true
	case <-ctx.Done():
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return !s.withdraw(admitted)
}

// Backlog returns by how many the checks that are waiting or in progress exceed the largest size.
func (w *Window) Backlog() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(len(w.paced.waiters)+len(w.permits.waiters)+w.permits.inside-maxSize, 0)
}

// Answered adapts the size to a read that has just been answered, after that time.
func (w *Window) Answered(took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.quickest = min(w.quickest, took)
	queueing := took - w.quickest
	if queueing < growBelow {
		w.grow()
		return
	}
	w.queued = time.Now()
	if queueing > shrinkAbove {
		w.size = max(w.size-1, minSize)
	}
}

// IsCongested reports whether reads have lately spent time in a queue.
func (w *Window) IsCongested() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.queued) < congestionLasts
}

// Widen makes room for one more check, as a quick read does.
func (w *Window) Widen() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.grow()
}

func (w *Window) grow() {
	w.size = min(w.size+1, maxSize)
	w.paced.admitWaiters(w.size)
}

func (w *Window) noteUse() {
	if 2*w.paced.inside > w.size {
		w.busy = time.Now()
	}
}
