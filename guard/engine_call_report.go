package guard

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file reports a call to its observers, in the order of its life: the wait, the refusal or grant, the work, and
// the end. Observers are the user's code, so Guard.mu is never held while they run.

// observation is the state that a call needs only if it has observers.
type observation struct {
	granted   sync.WaitGroup // It is done once the grant is reported, or the call is refused.
	reporting sync.WaitGroup // It counts the events that other goroutines have to report before the end.
	inner     chan struct{}  // In a group, it is closed after the end of the next inner call. It may be nil.

	// Guard.mu protects these fields while the call waits or works.
	mishaps   *mishaps   // It is nil while nothing has gone wrong. Guard.mu protects it at any time.
	holder    *HeldError // It is the last holder that the call has met.
	blocker   *Blocker
	successor string // It is the trace of the call to which the lease was handed off.
	blocked   int32  // It counts the calls of this process that the work has kept out.
	wanted    bool   // Another process has waited. A node of a Redlock may set this even after the call has ended.
	reported  bool   // The observers were notified of holder.
	stale     bool   // A database has refused the token.

	refused bool // The work will not begin. The caller sets this before granted is done, and others read it afterwards.
}

// mishaps is the part of an observation that few calls need.
type mishaps struct {
	lost      time.Duration // The lease was lost this long after the call began, if it was.
	outage    time.Duration // See [Outcome].
	outageErr error
	outageEnd time.Time // The last wait has ended then. Waits of the work can overlap, and count once.
	unknown   error     // The outcome of the call's request is unknown for this reason.
}

// ensureMishaps returns o's mishaps, and allocates them at the first use. Guard.mu is held.
func (o *observation) ensureMishaps() *mishaps {
	if o.mishaps == nil {
		o.mishaps = new(mishaps)
	}
	return o.mishaps
}

// mishapsSoFar returns a copy of o's mishaps. Guard.mu is held.
func (o *observation) mishapsSoFar() mishaps {
	if o.mishaps == nil {
		return mishaps{}
	}
	return *o.mishaps
}

// observe begins the call for the observers.
func (c *call) observe() {
	if g := c.guard; g.policy.observers != nil {
		c.observed = new(observation)
		c.observed.granted.Add(1)
		c.ctx = g.policy.observers.begin(c.ctx, c.describe())
	}
}

func (c *call) describe() Call {
	about := c.guard.describe(c.name, c.began)
	about.Leads = c.plan.endless
	return about
}

// report completes e and passes it to the observers.
func (c *call) report(e Event) {
	if c.observed == nil {
		return
	}
	e.Call, e.At, e.Trace = c.describe(), time.Now(), traceOf(c.ctx)
	if e.Kind == Granted || e.Kind == Renewed {
		e.Until = c.term.Until()
	}
	c.guard.policy.observers.event(c.ctx, e)
}

// reportsWaits reports whether the observers are notified of the holders that c waits for.
func (c *call) reportsWaits() bool { return c.observed != nil && c.wait != 0 }

// noteHolder leaves a holder for c's goroutine to report, and returns whether it is a new one. Guard.mu is held.
func (c *call) noteHolder(held *HeldError) bool {
	if !c.reportsWaits() {
		return false
	}
	if known := c.observed.holder; known != nil && known.Token == held.Token {
		return false
	}
	c.observed.holder, c.observed.reported = c.heldBy(held.State), false
	return true
}

// unreportedHolder returns each holder that c has met once, and otherwise nil. Guard.mu is held if c waits.
func (c *call) unreportedHolder() *HeldError {
	if c.observed == nil || c.observed.reported {
		return nil
	}
	c.observed.reported = true
	return c.observed.holder
}

func (c *call) reportWaiting(held *HeldError) {
	if held != nil {
		c.report(Event{Kind: Waiting, Holder: held})
	}
}

// reportRefused reports a call that did not get its lease.
func (c *call) reportRefused(err error) {
	if c.observed == nil {
		return
	}
	c.observed.refused = true
	c.observed.granted.Done() // The report of a renewal may be waiting for this.
	c.observed.reporting.Wait()
	c.guard.mu.Lock()
	met := c.observed.mishapsSoFar()
	c.guard.mu.Unlock()
	o := c.outcome(ResultFailed, met)
	o.Waited, o.Err = time.Since(c.began), err
	held := errors.Is(err, ErrHeld)
	if held && !c.guard.policy.standby {
		c.guard.countRefused(c)
	}
	switch ended := c.ctx.Err(); {
	case c.settledBy(err), held && c.guard.policy.standby:
		o.Result, o.Err = ResultNotNeeded, nil
	case errors.Is(ended, context.Canceled) && errors.Is(err, ended):
		o.Result = ResultCanceled
	case errors.Is(err, ErrUnavailable): // It is an outage even if the caller's deadline has ended the wait.
		o.ErrorType = "unavailable"
	case ended != nil && errors.Is(err, ended):
		o.Result, o.ErrorType = ResultTimeout, "timeout"
	case held && (c.wait == 0 || c.atOnce):
		o.Result = ResultRefused
	case held:
		o.Result, o.ErrorType = ResultTimeout, "timeout"
	default:
		o.ErrorType = errorType(err)
	}
	c.guard.policy.observers.end(c.ctx, o)
}

func (c *call) reportGranted() {
	if c.observed == nil {
		return
	}
	c.reportWaiting(c.unreportedHolder()) // Its turn may have come before it woke up.
	defer c.observed.granted.Done()
	c.report(Event{Kind: Granted, Token: c.token(), Blocker: c.observed.blocker})
}

// holderTrace returns the trace by which waiting calls name c as the holder. Guard.mu is held.
func (c *call) holderTrace() string {
	if c.phase == phaseDone { // Its context may be in use for another call.
		return c.lease.Trace
	}
	return c.trace()
}

// reportStale reports that a database has refused c's token. It takes Guard.mu itself.
func (c *call) reportStale(err *fence.StaleError) {
	if c.observed == nil {
		return
	}
	c.guard.mu.Lock()
	c.observed.stale = true
	c.guard.mu.Unlock()
	c.report(Event{Kind: Stale, Token: err.Presented, Err: err})
}

// ReportUnknown implements [scope.Reporter]. If no [Log] has seen the event, the default logger gets it. It takes
// Guard.mu itself.
func (w *work) ReportUnknown(u scope.UnknownOutcome) {
	c := (*call)(w)
	e := Event{Kind: OutcomeUnknown, Token: c.token(), Err: u.Cause, Route: u.Route, IdempotencyKey: u.IdempotencyKey, logged: new(atomic.Bool)}
	if c.observed != nil {
		c.guard.mu.Lock()
		c.observed.ensureMishaps().unknown = u.Cause
		c.guard.mu.Unlock()
		c.report(e)
	}
	if !e.logged.Load() {
		e.Call = c.describe()
		callSafely("the default logger", func() { new(logger).Event(c.ctx, e) })
	}
}

// reportLost runs on a goroutine of its own, which [call.lose] has counted in observation.reporting.
func (c *call) reportLost() {
	defer c.observed.reporting.Done()
	c.observed.granted.Wait()
	c.report(Event{Kind: Lost, Token: c.lost.Token, Err: c.lost})
}

// noteWaiters remembers whether c's lease shows waiters at the store, before a renewal replaces it. Guard.mu is held.
func (c *call) noteWaiters() {
	if c.observed != nil && c.lease.Waiters {
		c.observed.wanted = true
	}
}

// finishBlocking completes the count of the calls that c has kept out, for [Outcome], at the end of its work. Guard.mu
// is held.
func (c *call) finishBlocking() {
	if c.observed == nil {
		return
	}
	c.noteWaiters()
	if q := c.queue; q != nil && q.kept != nil && q.kept.wanted {
		c.observed.wanted = true
	}
	if !c.isObservedSharer() {
		return
	}
	c.observed.blocked += c.guard.shared[c.name].refused
	if q := c.guard.queues[c.name]; q != nil && q.acquisition != nil && errors.Is(q.acquisition.answer, ErrHeld) {
		c.observed.blocked += int32(q.waiting.Len())
	}
	if c.observed.blocked > 0 { // The waiter at the store may have been this process.
		c.observed.wanted = false
	}
}

func (c *call) isObservedSharer() bool { return c.observed != nil && c.guard.policy.permits > 0 }

func (c *call) reportHandOff() {
	if c.observed != nil {
		c.report(Event{Kind: HandedOn, Token: c.token(), Successor: c.observed.successor})
	}
}

// reportEnd reports the end of a call that has had its lease. It takes Guard.mu itself.
func (c *call) reportEnd(lost *LostError, releaseErr error) {
	if c.observed == nil {
		return
	}
	c.observed.reporting.Wait()
	c.guard.mu.Lock()
	stale, wanted, nodes := c.observed.stale, c.observed.wanted, c.lease.Nodes
	met := c.observed.mishapsSoFar()
	c.guard.mu.Unlock()
	o := c.outcome(ResultAcquired, met)
	o.Nodes, o.Blocked = int(nodes), int(c.observed.blocked)
	if wanted {
		o.Blocked++
	}
	if c.observed.holder != nil || c.attempts > 1 {
		o.Result = ResultAfterWait
	}
	o.Waited, o.HeldFor = c.waited, time.Since(c.began)-c.waited
	if c.lost != nil {
		o.HeldFor = met.lost - c.waited
	}
	switch {
	case c.exit == exitNone:
		o.ErrorType = "panic"
	case lost != nil:
		o.ErrorType, o.Err = lost.ErrorType(), lost
	case stale:
		o.ErrorType = "fence_stale"
	case met.unknown != nil:
		o.ErrorType, o.Err = "lost", met.unknown
	case releaseErr != nil:
		o.ErrorType, o.Err = "release_failed", releaseErr
	}
	if c.observed.inner != nil {
		<-c.observed.inner
	}
	c.guard.policy.observers.end(c.ctx, o)
}

func (c *call) outcome(result string, met mishaps) Outcome {
	return Outcome{
		Call: c.describe(), Result: result, Token: c.token(), Attempts: int(c.attempts), Blocker: c.observed.blocker,
		Outage: met.outage, OutageErr: met.outageErr,
	}
}
