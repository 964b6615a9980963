package guard

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/overlap"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/grants"
)

// call is one use of a lock: it waits for its turn, holds the lease while the work runs, and releases it.
// Its [phase] says how far it has come, and engine_call_fastpath.go follows one from beginning to end.
//
// The fields are grouped by who may touch them. Small ones are adjacent, since more padding would move a call
// into the allocator's next size class.
type call struct {
	demand

	// These are set before the call leaves phaseNew. From then on any goroutine may read them.
	outer    *call        // This call was made inside the work of outer. It is nil outside any work.
	observed *observation // It has the state for the observers, and is nil without any.

	// Only the caller's goroutine sets these, and any goroutine may read them once the user's code has the lock.
	// Before that, whoever holds Guard.mu may call cancel, and read the owner of a call in core.working.
	work     context.Context         // It is the context of the first request, and then that of the work.
	cancel   context.CancelCauseFunc // It ends that context.
	owner    string                  // It is the owner of the first request, and from phaseWorking on that of the lease.
	limit    *time.Timer             // It ends the lease after MaxHold, and is nil without that option.
	overtime *overtime               // It is nil unless the work may outlast its caller. Setting it needs Guard.mu.

	// Any goroutine may use these at any time.
	nest       atomic.Pointer[nest]         // It is shared with the calls inside the work, once one needs it.
	fenced     atomic.Pointer[grants.Layer] // It is work with the fencing grant, once the work has asked for that.
	progressed atomic.Bool                  // A call inside the work has begun its own work.
	lossFound  atomic.Bool                  // The release has found that the lease was lost.

	overlapCheck atomic.Pointer[overlap.Check] // The store may set it during a release that does not find the lease.

	// The goroutine that ends the work sets these before [call.finish], and they do not change afterwards.
	exit   exit // It says how the work has ended.
	gaveUp bool // The work is unfinished although it has returned nil, see [scope.NoteGaveUp].

	// Guard.mu protects these. It is not needed to read lost after the move to phaseLost or phaseDone. Nor does a
	// release need it to read asyncRelease, lease and ended, which do not change while the release runs.
	phase        phase         // It says how far the call has come. Only [call.moveTo] changes it.
	asyncRelease bool          // The lease is released after the call has returned, so ctx must not be used for that.
	queue        *queue        // It is the queue of the name, and nil while the call is in core.alone.
	waiter       *waiter       // It decides when the wait ends. It is nil unless the call was queued since it last entered.
	flight       flight        // It limits the request that the sweep watches. [releasing] uses it without Guard.mu.
	lease        Lease         // It is set on the move to phaseGranted, and each renewal replaces it.
	coolDown     *coolDown     // It keeps the name taken after the work, unless it is nil.
	writes       *writes       // It is nil until the work has loaded or saved a value.
	aborted      *LostError    // Shutdown has cancelled the work with this cause, which does not end the lease.
	lost         *LostError    // It is set on the move to phaseLost, and stays. A loss that the release finds is not here.
	ended        time.Duration // The work ended this long after began. For a kept lease, [queue.releaseKept] sets it again.
	slot         int32         // It is the call's index in core.working plus one, or 0 if it is not there.

	waiterReports uint8 // This many servers have shown a waiter at the release. Guard.mu protects it.

	// Whoever moves the call to phaseGranted sets these under Guard.mu. From phaseWorking on they do not change,
	// and any goroutine may read them.
	handOffs   int16         // It counts the hand-offs that have brought the lease here, and stays 0 for a kept lease.
	firstToken fence.Token   // The call's token is firstToken + handOffs. It is 0 if the lease has no tokens.
	waited     time.Duration // The lease was granted this long after began.
	term       *renew.Lease  // It renews the lease and knows whether it stands. Its methods may be called concurrently.

	// The renewer owns this, and others use it only through term.
	firstTerm renew.Lease // It is the term of the call's first lease, which saves an allocation.
}

// exit is how the work of a call has ended.
type exit int8

const (
	exitNone      exit = iota // The work has not returned. If it has ended, it has panicked or called runtime.Goexit.
	exitReturned              // It has returned an error, or a result that the call does not know.
	exitSucceeded             // It has returned nil.
)

// exitOf returns the exit of work that has returned err.
func exitOf(err error) exit {
	if err != nil {
		return exitReturned
	}
	return exitSucceeded
}

// token returns c's fencing token, or 0 if it has none. A grant has one for each of its holders.
func (c *call) token() fence.Token {
	if c.firstToken == 0 {
		return 0
	}
	return c.firstToken + fence.Token(c.handOffs)
}

// barred reports whether Close or Shutdown forbids c to wait or to begin its work. Guard.mu is held.
func (c *call) barred() bool {
	g := c.guard.core
	if g.stage != draining || c.plan.endless {
		return g.stage != serving
	}
	return !g.isRunning(c.outer)
}

// ensureQueue returns the queue of c's name, and makes one if c has been the only call for that name. It returns nil if
// c has not entered. Guard.mu is held.
func (c *call) ensureQueue() *queue {
	g := c.guard.core
	if c.queue != nil || g.alone[c.name] != c {
		return c.queue
	}
	c.queue = newQueue(c)
	g.addQueue(c.queue)
	return c.queue
}

// leave is the last step of a call whose work has run. Close no longer waits for c afterwards. It takes Guard.mu
// itself.
func (c *call) leave() {
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	g.removeWorking(c)
	g.leaveLocked()
}

// giveUp is the last step of a call that [acquire] does not return. That call is usually refused or passed over. But it
// may still be asking, waiting or holding if an observer or a layer has called runtime.Goexit, as a failing test does.
// It takes Guard.mu itself.
func (c *call) giveUp() {
	c.cancel(nil)
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.phase == phaseNew { // The Guard was closed, and has not counted c.
		return
	}
	q := c.ensureQueue()
	switch c.phase {
	case phaseEntering:
		c.moveTo(phaseRefused)
	case phaseAsking:
		c.moveTo(phaseRefused)
		q.dropOpener(c)
	case phaseQueued:
		q.withdraw(c, errOver)
	case phasePassedOver:
		c.moveTo(phaseRefused)
		q.dropPassedOver()
	case phaseGranted, phaseForfeited, phaseWorking, phaseLost:
		c.moveTo(phaseDone)
		c.term.Drop()
		g.undoLocked(c.lease, time.Now())
		if q.holder == c {
			q.serveNext()
		}
	}
	g.removeWorking(c)
	g.leaveLocked()
}
