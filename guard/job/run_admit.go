package job

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// If thousands of jobs are checked at once, their requests time out in the queues of the process or the store, and are
// sent again. So a check needs a permit of its Guard's [runs.Window], which follows the speed of the store.
//
// A permit expires, because an unreachable server must not hold up the jobs on another. It is renewed while the
// store is congested, since more checks would only overload it.
const permitTTL = 500 * time.Millisecond

// backlog estimates how long the checks of the Guard will take that exceed its limit. It is zero for a caller that
// takes no permits.
func (r *replica) backlog() time.Duration {
	if r.window == nil {
		return 0
	}
	return min(time.Duration(r.window.Backlog())*400*time.Microsecond, maxPoll)
}

// admit waits for a permit, or until ctx ends. release may be called more than once.
func (r *replica) admit(ctx context.Context) (release func()) {
	p := &permit{window: r.window, isInWindow: r.enterWindow(ctx)}
	if !r.window.TakePermit(ctx) {
		p.leaveWindow()
		return func() {}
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

// permit is one that [runs.Window.TakePermit] has given out.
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
	p.window.ReturnPermit()
	p.leaveWindow()
}

func (p *permit) leaveWindow() {
	if p.isInWindow {
		p.window.Leave()
	}
}
