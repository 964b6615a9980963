package job

import (
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// This file has the decisions within a check, and what the loops of Run and RunDue share. It sends nothing and changes
// nothing.

// result is what came of a check, or of an operator's attempt.
type result struct {
	ran    bool   // The job's function was called.
	runErr error  // It has returned this.
	record record // This is the last one seen. It is zero if it was not decoded.
	err    error  // It says why the check is incomplete, and is a *guard.HeldError if another has the lock.

	idle      idleUntil // It is set if there is nothing to do for now.
	postponed bool      // The record has changed, but was not decoded; see [readPostpones].
}

// errFuture is the error of a check that finds due times used up by a wrong clock.
var errFuture = errors.New("job: the record is from the future")

// isHeld reports whether somebody else has the lock.
func (r result) isHeld() bool { return errors.Is(r.err, guard.ErrHeld) }

// isHeldByRun reports whether the record also shows an attempt in progress.
func (r result) isHeldByRun() bool { return r.isHeld() && r.record.running() }

// incurable reports whether waiting cannot help with err.
func incurable(err error) bool { return retry.IsPermanent(err) && !errors.Is(err, guard.ErrLost) }

// idleUntil says that one version of the record has nothing to do before a time. It saves Run from decoding that
// version again. The zero value says nothing.
type idleUntil struct {
	isIdle  bool
	version guard.Version
	wake    time.Time // It is zero for never.
}

// readFacts is what a check knows before it has decoded the record.
type readFacts struct {
	version    guard.Version
	now        time.Time // This is by the store's clock.
	wasAhead   bool      // See [policy.isAheadOf].
	hasBacklog bool      // Other jobs of the Guard are waiting for their checks.
}

// isAheadOf reports whether this replica remembers a time that is far in the future, since a clock was wrong then.
func (p policy) isAheadOf(now time.Time) bool {
	return latest(p.from, p.known.after).Sub(now) > maxSkew
}

// readStep is what follows the read of a check.
type readStep uint8

const (
	readDecodes   readStep = iota // The policy has to decide on the record.
	readStaysIdle                 // The record is the same, and its time has not come.
	readLocks                     // The record is the same, and its time has come.
	readPostpones                 // Another replica has written, so the checks of other jobs are more urgent.
)

// decide says what follows a read. The first row that applies decides.
func (i idleUntil) decide(f readFacts) readStep {
	isUnchanged := f.version == i.version && !f.wasAhead
	switch {
	case !i.isIdle:
		return readDecodes
	case isUnchanged && reached(i.wake, f.now):
		return readLocks
	case isUnchanged:
		return readStaysIdle
	case f.hasBacklog:
		return readPostpones
	default:
		return readDecodes
	}
}

// coolDownStep is what a schedule does about the cool-down of the guard.OncePer that it takes over from.
type coolDownStep uint8

const (
	coolDownIsIgnored coolDownStep = iota // The check ends as it would without OncePer.
	coolDownIsAwaited                     // The cool-down holds up neither a run nor an alert yet.
	coolDownIsBroken                      // It is broken, and the lock is requested again.
)

// decideCoolDown says what follows a request for the lock. held is nil unless that was refused.
func decideCoolDown(held *guard.HeldError, stored record, d decision) coolDownStep {
	switch {
	case held == nil, !held.Rests, !stored.ofOncePer():
		return coolDownIsIgnored
	case !d.begins() && d.alerts == nil:
		return coolDownIsAwaited
	case held.Token == stored.Last().Token:
		return coolDownIsBroken
	default: // The cool-down is that of a run which the record lacks.
		return coolDownIsIgnored
	}
}

// idleDuringCoolDown lasts until the cool-down ends or d has to be made again. It has no version, since d is not saved.
func idleDuringCoolDown(held *guard.HeldError, d decision) idleUntil {
	return idleUntil{isIdle: true, wake: earliest(d.wake, d.now.Add(max(held.RetryIn, minPoll)))}
}

// checkFacts is what a loop knows after a check.
type checkFacts struct {
	result
	callerLeft bool      // The context of the call has ended.
	hasRead    bool      // The store has answered this call at least once.
	now        time.Time // This is by the store's clock if hasRead is set.
}

// isFinal reports whether no further check is of any use.
func (f checkFacts) isFinal() bool { return f.callerLeft || incurable(f.err) }

// These limit the pause after an incomplete check.
const (
	minPoll = 250 * time.Millisecond
	maxPoll = 15 * time.Second
)

// pollAfter returns the pause after an incomplete check, given the previous pause.
func (p policy) pollAfter(previous time.Duration, f checkFacts) time.Duration {
	pause := min(max(2*previous, minPoll), maxPoll)
	held, isRefused := errors.AsType[*guard.HeldError](f.err)
	switch {
	case isRefused:
		pause = min(pause, max(held.RetryIn+time.Millisecond, minPoll))
	case errors.Is(f.err, errFuture):
		pause = time.Minute
	default:
		pause = min(pause, time.Second) // Package guard has already paced its own attempts.
	}
	next := p.calendar.next(f.now)
	if next.IsZero() || !f.hasRead {
		return pause
	}
	untilNext := next.Sub(f.now)
	if p.waitsForLock(f) { // That due time would be missed at the next one, so the checks get closer before then.
		pause = min(pause, max(untilNext/2, minPoll))
	}
	return min(pause, untilNext)
}

// waitsForLock reports whether a due time has come since that of the last entry, and cannot begin while the lock is held.
func (p policy) waitsForLock(f checkFacts) bool {
	last := f.record.Last().Due
	return f.isHeld() && !last.IsZero() && reached(p.calendar.next(last), f.now)
}
