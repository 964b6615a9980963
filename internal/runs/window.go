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
	// maxSize leaves 64 of the 512 permits of a process to other Guards.
	minSize, maxSize = 16, 448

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
//
// The zero value is ready, and all methods may be called concurrently.
type Window struct {
	mu     sync.Mutex
	size   int
	inside int

	// A waiter is admitted by closing its channel. The order is random, so that replicas check different jobs.
	waiters map[chan struct{}]struct{}

	busy     time.Time     // More than half of the size was last in use then.
	queued   time.Time     // A read that had queued was last answered then.
	quickest time.Duration // The quickest read of this burst stands for the round trip.
}

// Enter waits for room, and reports false if ctx ends first. After true, the caller must call Leave.
func (w *Window) Enter(ctx context.Context) bool {
	admitted := w.enterOrQueue()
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
	_, isWaiting := w.waiters[admitted]
	delete(w.waiters, admitted)
	return !isWaiting
}

// enterOrQueue returns nil if there was room, and otherwise the channel of a new waiter.
func (w *Window) enterOrQueue() chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noteUse()
	if time.Since(w.busy) > burstGap { // What the last burst has shown of the store is out of date.
		w.size, w.quickest = minSize, math.MaxInt64
	}
	if w.inside < w.size {
		w.inside++
		return nil
	}
	if w.waiters == nil {
		w.waiters = map[chan struct{}]struct{}{}
	}
	admitted := make(chan struct{})
	w.waiters[admitted] = struct{}{}
	return admitted
}

// Leave ends a check that was admitted.
func (w *Window) Leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noteUse()
	w.inside--
	w.admitWaiters()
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
	w.admitWaiters()
}

func (w *Window) admitWaiters() {
	for admitted := range w.waiters {
		if w.inside >= w.size {
			return
		}
		delete(w.waiters, admitted)
		w.inside++
		close(admitted)
	}
}

func (w *Window) noteUse() {
	if 2*w.inside > w.size {
		w.busy = time.Now()
	}
}
