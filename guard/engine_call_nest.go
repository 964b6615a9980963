package guard

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"
)

// This file records what happens to the calls inside a call's work. The work may hide their errors, and [Classify] must
// still know that it was interrupted. An inner call records its failure in the outer call, a later success clears it,
// and [call.innerCause] returns what is left.

// nest is what a call shares with the calls inside its work, which may be of other Guards. It is
// made at the first need. No other mutex is taken while mu is held.
type nest struct {
	lost context.Context // It ends when the call's lease is lost, even if the work was cancelled before.
	lose context.CancelCauseFunc

	mu       sync.Mutex
	troubles map[innerKey]trouble
	refusal  trouble // It is the latest refusal of the call's own token.
}

// trouble is the failure of a call inside the work: a lost lease, an outage, a shutdown or a refused token.
type trouble struct {
	err error
	at  time.Time
	of  *call // It is nil for a read, a write or an operation of another package.
}

// innerKey identifies the calls whose success clears each other's troubles. No success clears the zero key.
type innerKey struct {
	store           any
	operation, name string // The operation keeps a successful read from clearing a failed write or lock.
	outage          bool   // Any answer clears an outage, so it must not replace the loss of the same lock.
}

// maxInner bounds the keys that a call remembers, since a leader may work for months.
const maxInner = 1024

func (c *call) ensureNest() *nest {
	if c.nest.Load() == nil {
		n := &nest{troubles: map[innerKey]trouble{}}
		n.lost, n.lose = context.WithCancelCause(context.Background())
		c.nest.CompareAndSwap(nil, n)
	}
	return c.nest.Load()
}

// noteGrant clears an outage of c's name in the work around c, since c has got its lock.
func (c *call) noteGrant() {
	c.outer.clearOutage(c.guard.keyOf("", c.name), c.began, c)
	// The work of a group begins only once it has all its locks. Filling a cache is no progress, since a
	// request that is sent again finds the result.
	if c.plan.group == nil && !c.plan.caches {
		c.noteProgress()
	}
}

// noteProgress records in all work around c that c's own work begins.
func (c *call) noteProgress() {
	for outer := c.outer; outer != nil && !outer.progressed.Load(); outer = outer.outer {
		outer.progressed.Store(true)
	}
}

// noteNotBegun records in the work around c that c has ended with err before its own work.
func (c *call) noteNotBegun(err error) {
	switch {
	case c.outer == nil:
	case isLockFailure(err):
		c.noteTrouble(err)
	case isAnswer(c.ctx, c.name, err):
		c.outer.clearOutage(c.guard.keyOf("", c.name), c.began, c)
	}
}

// isAnswer reports whether a call for name that ended with err has reached the store.
func isAnswer(ctx context.Context, name string, err error) bool {
	defer func() { _ = recover() }() // See isLockFailure.
	if isLockFailure(err) || errors.Is(err, ErrNested) {
		return false
	}
	held, isHeld := errors.AsType[*HeldError](err)
	return ctx.Err() == nil || isHeld && held.Name == name
}

// noteEnd passes the end of c's work on to the work around it. Work that returns nil or declares a failure has
// coped with the troubles inside it.
func (c *call) noteEnd(err error) {
	if c.outer == nil {
		return
	}
	key := c.guard.keyOf("", c.name)
	switch noted := c.lost != nil; { // A loss is noted when it happens.
	case err == nil && c.exit != exitNone: // A panic leaves no error.
		c.outer.makeUp(key, c.began, c)
	case declaredFailure(err) && !c.cancelledByCaller():
	case !c.propagateTroubles() && !noted && isLockFailure(err):
		c.noteTrouble(err)
	}
}

// propagateTroubles hands the troubles inside c's work to the work around it, and reports whether there are any.
// Work that has reached its MaxHold has failed in spite of them, so it keeps them to itself.
func (c *call) propagateTroubles() bool {
	troubles := c.troubles()
	if len(troubles) == 0 || c.reachedMaxHold(context.Cause(c.workContext())) {
		return false
	}
	for key, t := range troubles {
		c.outer.recordTrouble(key, t)
	}
	return true
}

// reachedMaxHold reports whether cause is the MaxHold of c's own work, as opposed to that of the work
// around it. c may be nil.
func (c *call) reachedMaxHold(cause error) bool {
	lost := overran(cause)
	return lost != nil && (c == nil || c.name == lost.Name || c.plan.group != nil && c.plan.group.calls[lost.Name] != nil)
}

// noteTrouble records in the work around c that err has interrupted c.
func (c *call) noteTrouble(err error) {
	c.outer.recordTrouble(c.guard.keyOf("", c.name), trouble{err, time.Now(), c})
}

// noteRefusal records that a database has refused the token of c's work.
func (c *call) noteRefusal(key innerKey, err error) {
	t := trouble{err: err, at: time.Now()}
	c.recordTrouble(key, t)
	n := c.ensureNest()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refusal = t
}

// recordTrouble stores a trouble inside c's work. c may be nil.
func (c *call) recordTrouble(key innerKey, t trouble) {
	if c == nil {
		return
	}
	key.outage = errors.Is(t.err, ErrUnavailable) && !errors.Is(t.err, ErrLost)
	n := c.ensureNest()
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.troubles[key]; !known && len(n.troubles) >= maxInner {
		key = innerKey{}
	}
	old := n.troubles[key]
	if old.err != nil && fromOwnLimit(t.err) { // A retry that only reaches its own limit must not hide the cause.
		t.err = old.err
	}
	if !t.at.Before(old.at) {
		n.troubles[key] = t
	}
}

// makeUp clears a trouble inside c's work and all work around it, since an inner call has succeeded. That call must
// have begun after the trouble, or be the one that had it. c and inner may be nil.
func (c *call) makeUp(key innerKey, began time.Time, inner *call) {
	c.clearTrouble(key, began, inner)
	c.clearOutage(key, began, inner)
}

// clearOutage is makeUp for a call that the store has answered, whatever becomes of its work.
func (c *call) clearOutage(key innerKey, began time.Time, inner *call) {
	key.outage = true
	c.clearTrouble(key, began, inner)
}

func (c *call) clearTrouble(key innerKey, began time.Time, inner *call) {
	for ; c != nil; c = c.outer {
		if n := c.nest.Load(); n != nil {
			n.mu.Lock()
			if t := n.troubles[key]; !began.Before(t.at) || inner != nil && t.of == inner {
				delete(n.troubles, key)
			}
			n.mu.Unlock()
		}
	}
}

// innerCause returns the error of the earliest trouble, or nil. It returns that of the program's own
// limit only if there is no other trouble. c may be nil.
func (c *call) innerCause() error {
	var first, ownLimit trouble
	for _, t := range c.troubles() {
		earliest := &first
		if fromOwnLimit(t.err) {
			earliest = &ownLimit
		}
		if earliest.err == nil || t.at.Before(earliest.at) {
			*earliest = t
		}
	}
	return cmp.Or(first.err, c.outerRefusal(), ownLimit.err)
}

// outerRefusal returns the error with which the token of a lock around c was refused since c began,
// or nil. That lock is as good as lost, which concerns all work under it. c may be nil.
func (c *call) outerRefusal() error {
	if c == nil {
		return nil
	}
	for outer := c.outer; outer != nil; outer = outer.outer {
		if n := outer.nest.Load(); n != nil {
			n.mu.Lock()
			t := n.refusal
			n.mu.Unlock()
			if t.err != nil && !t.at.Before(c.began) {
				return t.err
			}
		}
	}
	return nil
}

// troubles returns a copy of the troubles inside c's work. c may be nil.
func (c *call) troubles() map[innerKey]trouble {
	if c == nil || c.nest.Load() == nil {
		return nil
	}
	n := c.nest.Load()
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.troubles)
}
