package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/internal/scope"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// This file implements [RunToCompletion], and its default for handlers. The time for which work goes on after its
// caller's context has ended is its overtime.
//
// Such a call has two contexts. The usual one, [work], still ends with the caller's, and serves the requests that
// prepare the user's function. That function gets the context of an [overtime], which has the same values.

// handlerOvertime keeps a client that leaves from cancelling a payment between its charge and its record. It outlasts
// the 30 s that clients of payment providers commonly allow for a request.
const handlerOvertime = time.Minute

// allowance says how far work may outlast its caller. The zero value allows nothing.
type allowance struct {
	length        time.Duration
	keepsDeadline bool            // Only a cancellation is postponed.
	withdrawn     <-chan struct{} // A cancellation is no longer postponed once this is closed. It may be nil.
}

// allowanceFor returns the allowance of a call that was made with ctx.
func (p *policy) allowanceFor(ctx context.Context) allowance {
	handler, isHandler := ctx.(*scope.Handler)
	if p.hasOvertime || !isHandler || handler.IsStream {
		return allowance{length: p.overtime}
	}
	return allowance{length: handlerOvertime, keepsDeadline: handler.KeepsDeadline, withdrawn: handler.Streaming}
}

// atLeast returns an allowance that cancels the work no sooner than either a or other would.
func (a allowance) atLeast(other allowance) allowance {
	switch {
	case a.length == 0:
		return other
	case other.length == 0:
		return a
	}
	both := allowance{length: max(a.length, other.length), keepsDeadline: a.keepsDeadline && other.keepsDeadline}
	if a.withdrawn == other.withdrawn {
		both.withdrawn = a.withdrawn
	}
	return both
}

// overtime is the context of work that may outlast its caller. The calls of a group share one.
type overtime struct {
	// These do not change after [beginOvertime].
	allowance
	call         *call // The work runs with the values of this call, and its caller is that of the work.
	ctx          context.Context
	cancel       context.CancelCauseFunc
	expired      chan struct{} // Closing it passes the caller's deadline on. It is nil unless that is kept.
	stopDeadline context.CancelFunc
	stopWatching func() bool

	sufficed bool // The work has ended before ctx did. Guard.mu protects it.
}

// beginOvertime lets the work under calls go on after its caller's context has ended. The work has not begun yet, and
// is going to run with the context of the last call. It takes Guard.mu itself.
func beginOvertime(a allowance, calls ...*call) {
	last := calls[len(calls)-1]
	if callerNeverEnds := last.ctx.Done() == nil; callerNeverEnds {
		return
	}
	o := newOvertime(last, a)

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
func newOvertime(c *call, a allowance) *overtime {
	o := &overtime{allowance: a, call: c, stopDeadline: func() {}}
	parent := context.WithoutCancel((*work)(c))
	deadline, limited := c.ctx.Deadline()
	switch {
	case limited && a.keepsDeadline:
		o.expired = make(chan struct{})
		parent = &deadlineOnly{(*work)(c), o.expired}
	case limited:
		parent, o.stopDeadline = context.WithDeadline(parent, deadline.Add(a.length))
	}
	o.ctx, o.cancel = context.WithCancelCause(parent)
	o.stopWatching = context.AfterFunc(c.ctx, o.countDown)
	return o
}

// deadlineOnly is a context that passes on the deadline of another, but no cancellation. A second timer for the same
// deadline would lose its cause, and could end the work before whoever has set the deadline sees it pass.
type deadlineOnly struct {
	context.Context
	expired <-chan struct{}
}

func (d *deadlineOnly) Done() <-chan struct{} { return d.expired }

func (d *deadlineOnly) Err() error {
	select {
	case <-d.expired:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// countDown runs on a goroutine of its own once the caller's context has ended, and returns when the work's ends too.
func (o *overtime) countDown() {
	if o.reachedKeptDeadline() {
		<-o.call.work.Done() // The cause is read from there.
		close(o.expired)
		return
	}
	caller := o.call.ctx
	cause := context.Cause(caller)

	// The cause does not show whether the work around the call is interrupted. The caller may have left before that, or
	// an errgroup may pass on the loss of an unrelated lock. And subscribing any earlier would let a loss through
	// context.WithoutCancel, which protects the work from it without the option too.
	for outer := o.call.outer; outer != nil; outer = outer.outer {
		defer outer.cancelAtLoss(o.cancel)()
		defer outer.cancelAtShutdown(o.cancel)()
	}

	if deadline, _ := caller.Deadline(); reached(deadline) && !o.keepsDeadline {
		<-o.ctx.Done() // Only its own deadline can end a context with the error DeadlineExceeded.
		return
	}
	o.postponeCancellation()
	o.cancel(cause)
}

// postponeCancellation returns when a cancellation of the caller, which has just come, has to reach the work.
func (o *overtime) postponeCancellation() {
	left := o.length
	if deadline, limited := o.ctx.Deadline(); limited && o.keepsDeadline {
		left = min(left, time.Until(deadline))
	}
	select {
	case <-timers.After(left):
	case <-o.withdrawn:
	case <-o.ctx.Done():
	}
}

// reachedKeptDeadline reports whether the caller has ended at a deadline that the overtime does not postpone.
func (o *overtime) reachedKeptDeadline() bool {
	return o.expired != nil && errors.Is(o.call.ctx.Err(), context.DeadlineExceeded)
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
func (c *call) outlastedCaller() bool {
	return c.overtime != nil && c.ctx.Err() != nil && !c.overtime.reachedKeptDeadline()
}
