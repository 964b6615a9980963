package job

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// If thousands of jobs are checked at once, their requests time out in the queues of the process or the store, and are
// sent again. So a check needs a permit, which counts against two limits: maxChecks for the process, and the
// [runs.Window] of its Guard, which follows the speed of the store.
const (
	maxChecks = 512

	// A permit expires, because an unreachable server must not hold up the jobs on another. It is renewed while the
	// store is congested, since more checks would only overload it.
	permitTTL = 500 * time.Millisecond
)

// These count the checks of the process.
var (
	checking atomic.Int64 // They have a permit.
	waiting  atomic.Int64 // They wait for one, at either limit.
	polling  atomic.Int64 // They wait at maxChecks. They poll, because a channel could not be shared between synctest bubbles.
)

// backlog estimates how long the checks will take that exceed the limit of the process.
func backlog() time.Duration {
	excess := max(checking.Load()+waiting.Load()-maxChecks, 0)
	return min(time.Duration(excess)*400*time.Microsecond, maxPoll)
}

// admit waits for a permit, or until ctx ends. release may be called more than once.
func (r *replica) admit(ctx context.Context) (release func()) {
	waiting.Add(1)
	defer waiting.Add(-1)
	p := &permit{window: r.window, isInWindow: r.enterWindow(ctx)}
	for checking.Add(1) > maxChecks && ctx.Err() == nil {
		checking.Add(-1)
		// All waiters together poll about 40,000 times a second, however many they are.
		select {
		case <-timers.After(time.Millisecond + rand.N(time.Duration(polling.Add(1))*50*time.Microsecond)):
		case <-ctx.Done():
		}
		polling.Add(-1)
	}
	p.startExpiry()
	return p.release
}

// enterWindow waits for room in the Guard's window, and reports whether it got that. A window cannot tell a congested
// store from a bad link, where waiting is of no use. So a check goes past it well before its run could be missed.
func (r *replica) enterWindow(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, r.timeUntilMissed()/4)
	defer cancel()
	return r.window.Enter(ctx)
}

// timeUntilMissed returns for how long a run that is due now may still begin.
func (r *replica) timeUntilMissed() time.Duration {
	now, left := r.clock.now(), time.Duration(math.MaxInt64)
	if next := r.calendar.next(now); !next.IsZero() {
		left = next.Sub(now)
	}
	if r.catchUp > 0 {
		left = min(left, r.catchUp)
	}
	return left
}

// permit is counted in checking until it is released.
type permit struct {
	window     *runs.Window
	isInWindow bool // It is counted in the window too.

	mu     sync.Mutex
	expiry *time.Timer // It is nil once the permit is released.
}

func (p *permit) startExpiry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expiry = time.AfterFunc(permitTTL, p.expireOrRenew)
}

func (p *permit) expireOrRenew() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.expiry == nil {
		return
	}
	if p.window.IsCongested() {
		p.expiry.Reset(permitTTL)
		return
	}
	p.window.Widen() // Otherwise a few checks at a time would meet an outage, and all others would wait behind them.
	p.releaseLocked()
}

func (p *permit) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.expiry != nil {
		p.releaseLocked()
	}
}

func (p *permit) releaseLocked() {
	p.expiry.Stop()
	p.expiry = nil
	if p.isInWindow {
		p.window.Leave()
	}
	checking.Add(-1)
}
