package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// This file has what an operation may ask of a call during and after its work. The operation gets the call from
// [acquire] and hands its work to [call.run], or has [runUnder] do both for several names. Each function takes the
// mutexes that it needs.

// currentLease returns c's lease as of its last renewal.
func (c *call) currentLease() Lease {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	return c.lease
}

// workContext returns the context for the user's function.
func (c *call) workContext() context.Context {
	if c.overtime != nil {
		return c.overtime.ctx
	}
	return (*work)(c)
}

// lostError says why c's lease is over.
func (c *call) lostError() error {
	if err := context.Cause(c.workContext()); errors.Is(err, ErrLost) {
		return err
	}
	return fmt.Errorf("%w: %q was released", ErrLost, c.name)
}

// cancelledByCaller reports whether the end of the caller's context has reached c's work, which it does only after its
// overtime.
func (c *call) cancelledByCaller() bool {
	if !c.outlastedCaller() {
		return c.ctx.Err() != nil
	}
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	return c.overtime.ctx.Err() != nil && !c.overtime.sufficed
}

// setCoolDown keeps c's name taken until d ends, even after the work.
func (c *call) setCoolDown(d *coolDown) {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	c.coolDown = d
}

// cancelCoolDown withdraws a cool-down to which a renewal may already have extended the lease. A failed
// release is then repeated for that long.
func (c *call) cancelCoolDown() {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	c.coolDown, c.lease.TTL = nil, max(c.lease.TTL, c.coolDown.length)
}

// outlastedWork is called when the user's function has returned err, and ends the limit of MaxHold. It
// reports whether the lease still stands and Shutdown has not cut the work short.
func (c *call) outlastedWork(err error) bool {
	if c.limit != nil {
		c.limit.Stop()
	}
	valid := c.term.Valid()
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	return valid && (c.aborted == nil || err == nil)
}

// finishWithoutResult is [call.finish] for work that ran outside [call.run], so that its result is unknown.
func (c *call) finishWithoutResult() error {
	c.exit = exitReturned
	err := c.finish(nil)
	c.propagateTroubles()
	return err
}

// undo releases l in the background. If l has no token, it abandons the owner, see [core.undoLocked].
func (c *call) undo(l Lease) {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	c.guard.undoLocked(l, time.Now())
}

// writes is the state of a call that has loaded or saved a value. Guard.mu protects it.
type writes struct {
	last        Version
	unconfirmed int // While there are any, no other call may get the lease and with it the owner.

	loaded, record bool // The value was read, and is the record of a job or of OncePer.
}

// noteValue stores that c's holder has read the saved value, and whether that is a record of runs.
func (c *call) noteValue(record bool) {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	c.writes = cmp.Or(c.writes, &writes{})
	c.writes.loaded, c.writes.record = true, record
}

// valueRead returns whether noteValue was called, and with what.
func (c *call) valueRead() (loaded, record bool) {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	return c.writes != nil && c.writes.loaded, c.writes != nil && c.writes.record
}

// beginWrite returns a version above both the given one and all that c has used.
func (c *call) beginWrite(above Version) (Version, error) {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	if c.phase == phaseDone {
		return Version{}, c.lostError()
	}
	c.writes = cmp.Or(c.writes, &writes{})
	w := c.writes
	if above.Compare(w.last) > 0 {
		w.last = above
	}
	w.last.Count++
	w.unconfirmed++
	return w.last, nil
}

// endWrite records that the store has answered a write, and reports whether the stored version is one of c's.
func (c *call) endWrite(stored Version) bool {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	c.writes.unconfirmed--
	return stored.Compare(c.writes.last) <= 0
}

// noteInner records in the work that ctx belongs to how a request about n has ended. The operation is empty for the
// lock itself.
func (n Name) noteInner(ctx context.Context, operation string, began time.Time, err error) {
	switch c, key := enclosing(ctx), n.guard.keyOf(operation, n.name); {
	case err == nil:
		c.makeUp(key, began, nil)
	case isLockFailure(err):
		c.recordTrouble(key, trouble{err: err, at: time.Now()})
	case isAnswer(ctx, n.name, err):
		c.clearOutage(key, began, nil)
	}
}
