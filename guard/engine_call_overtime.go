package guard

import (
	"context"
	"time"
)

// This file implements [RunToCompletion]. The time for which work goes on after its caller's context has ended is its
// overtime.
//
// A call with that option has two contexts. The usual one, [work], still ends with the caller's, and serves the requests
// that prepare the user's function. That function gets the context of an [overtime], which has the same values.

// overtime is the context of work that may outlast its caller. The calls of a group share one.
type overtime struct {
	// These do not change after [beginOvertime].
	call         *call // The work runs with the values of this call, and its caller is that of the work.
	length       time.Duration
	ctx          context.Context
	cancel       context.CancelCauseFunc
	stopDeadline context.CancelFunc
	stopWatching func() bool

	sufficed bool // The work has ended before ctx did. Guard.mu protects it.
}

// beginOvertime lets the work under calls go on for length after its caller's context has ended. The work has not begun
// yet, and is going to run with the context of the last call. It takes Guard.mu itself.
func beginOvertime(length time.Duration, calls ...*call) {
	last := calls[len(calls)-1]
	if callerNeverEnds := last.ctx.Done() == nil; callerNeverEnds {
		return
	}
	o := newOvertime(last, length)

	last.guard.mu.Lock()
	defer last.guard.mu.Unlock()
	for _, c := range calls {
		c.overtime = o
		if cause := c.interruption(); cause != nil {
			o.end(cause)
		}
	}
}

// newOvertime returns an overtime that begins to count once the caller of c has ended.
func newOvertime(c *call, length time.Duration) *overtime {
	o := &overtime{call: c, length: length, stopDeadline: func() {}}
	parent := context.WithoutCancel((*work)(c))
	if deadline, limited := c.ctx.Deadline(); limited {
		parent, o.stopDeadline = context.WithDeadline(parent, deadline.Add(length))
	}
	o.ctx, o.cancel = context.WithCancelCause(parent)
	o.stopWatching = context.AfterFunc(c.ctx, o.countDown)
	return o
}

// countDown runs on a goroutine of its own once the caller's context has ended, and returns when the work's has too.
func (o *overtime) countDown() {
	caller := o.call.ctx
	cause := context.Cause(caller)

	// The cause does not show whether the work around the call is interrupted. The caller may have left before that, or
	// an errgroup may pass on the loss of an unrelated lock. And subscribing any earlier would let a loss through
	// context.WithoutCancel, which protects the work from it without the option too.
	for outer := o.call.outer; outer != nil; outer = outer.outer {
		defer outer.cancelAtLoss(o.cancel)()
		defer outer.cancelAtShutdown(o.cancel)()
	}

	if deadline, _ := caller.Deadline(); reached(deadline) {
		<-o.ctx.Done() // Only its own deadline can end a context with the error DeadlineExceeded.
		return
	}
	pause(o.ctx, o.length)
	o.cancel(cause)
}

// end cancels the work at once. A nil cause means that the work has ended by itself. Guard.mu is held.
func (o *overtime) end(cause error) {
	if cause == nil && o.ctx.Err() == nil {
		o.sufficed = true
	}
	o.stopWatching()
	o.cancel(cause)
	o.stopDeadline()
}

// stopWork ends both contexts of work that has begun. Guard.mu is held.
func (c *call) stopWork(cause error) {
	if c.overtime != nil {
		c.overtime.end(cause)
	}
	c.cancel(cause)
}

// interruption returns the loss or shutdown that has cancelled c's work, or nil. Guard.mu is held.
func (c *call) interruption() error {
	switch {
	case c.lost != nil:
		return c.lost
	case c.aborted != nil:
		return c.aborted
	}
	return nil
}

// cancelAtShutdown calls cancel when a shutdown that has run out of time cancels c's work, or soon if it has already.
func (c *call) cancelAtShutdown(cancel context.CancelCauseFunc) (stop func() bool) {
	return context.AfterFunc(c.guard.aborting, func() {
		c.guard.mu.Lock()
		defer c.guard.mu.Unlock()
		if c.aborted != nil { // Otherwise the work had ended by then.
			cancel(c.aborted)
		}
	})
}

// outlastedCaller reports whether c's work has needed its overtime.
func (c *call) outlastedCaller() bool { return c.overtime != nil && c.ctx.Err() != nil }
