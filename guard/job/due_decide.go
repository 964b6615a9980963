package job

import (
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// This file decides what RunDue does after a check. It sends nothing and changes nothing.

// maxEarly is how long before a due time RunDue assumes that it was called for it.
const maxEarly = 10 * time.Second

// intendedTime returns the store's time of a call, or the due time that the caller is a little early for. local is the
// same moment by the caller's clock.
func (p policy) intendedTime(called, local time.Time) time.Time {
	next := p.calendar.next(called)
	if next.IsZero() {
		return called
	}
	early, gap := next.Sub(called), earliest(p.calendar.next(next), next.Add(time.Hour)).Sub(next)
	switch {
	case early <= min(maxEarly, gap/4):
		return next
	case reached(next, local) && early <= min(maxSkew, gap/2): // The caller is on time by its own clock.
		return next
	default:
		return called
	}
}

// dueFacts is what RunDue knows after a check.
type dueFacts struct {
	checkFacts
	target time.Time     // The call serves the due times up to this one.
	ttl    time.Duration // The lock has this TTL.

	hasRunError  bool // The latest attempt of this call has returned an error.
	isOwnAttempt bool // The attempt that the record shows as running is one whose start this call could not take back.

	// These are by the local clock.
	readAt, localNow time.Time
}

// dueWait is the state of a call's wait, which one check passes to the next.
type dueWait struct {
	progress time.Time     // The wait for the store or the lock counts from this local time.
	poll     time.Duration // This was the pause after the latest incomplete check.
	watched  watchedLease
}

// dueStep is what RunDue does after a check.
type dueStep uint8

const (
	// The call ends.
	dueIsSettled      dueStep = iota // Nothing is left to do up to the target.
	dueIsOvertaken                   // The run in progress is of a later due time, so RequireSuccess can judge.
	dueIsLeftToRunner                // A living replica has a scheduled run in progress.
	dueKeepsRunError                 // The caller has left after a failed attempt, whose error says more than the check's.
	dueFails                         // The caller has left, or waiting does not help.
	dueTimesOut                      // The store or the lock has been unavailable for too long.
	dueSavesOutcome                  // An outcome is not saved, and gets one more try.

	// Another check follows.
	dueSleeps    // This call still has to run a due time or a retry, and waits for its time.
	dueAwaitsRun // The wait for a run in progress has no limit.
	duePolls     // The store or the lock is unavailable.
)

// decideDue returns the next step, and the pause if another check follows. The first row that applies decides.
func (p policy) decideDue(f dueFacts, past dueWait) (dueStep, time.Duration) {
	switch {
	case f.err == nil:
		return p.decideComplete(f)
	case f.isHeldByRun() && !f.isFinal():
		return p.decideHeldByRun(f, past)
	case f.callerLeft && f.hasRunError && !f.ran:
		return dueKeepsRunError, 0
	case f.isFinal(), errors.Is(f.err, errFuture):
		return dueFails, 0
	case f.ran:
		return dueSavesOutcome, 0
	case f.localNow.Sub(past.progress) >= f.waitLimit():
		return dueTimesOut, 0
	default:
		return duePolls, p.pollAfter(past.poll, f.checkFacts)
	}
}

// decideComplete has the rows for a check that has done all that it found to do.
func (p policy) decideComplete(f dueFacts) (dueStep, time.Duration) {
	own, open := f.record.cursor(p.calendar.id), f.record.Job.Open
	if own == nil {
		return dueSleeps, 0
	}
	next := p.calendar.next(own.After)
	switch {
	case reached(next, f.target):
		return dueSleeps, next.Sub(f.now)
	case f.record.paused(), !open.Phase().IsDelayed():
		return dueIsSettled, 0
	case reached(next, open.At): // The call for the next due time comes first.
		return dueIsSettled, 0
	case p.requireSuccess && open.Due.After(f.target):
		return dueIsSettled, 0
	default: // An operator may pause the job meanwhile, or make the retry needless.
		return dueSleeps, min(open.At.Sub(f.now), maxPoll)
	}
}

// decideHeldByRun has the rows for a check that has found a run in progress.
func (p policy) decideHeldByRun(f dueFacts, past dueWait) (dueStep, time.Duration) {
	switch {
	case p.requireSuccess && p.isOvertaken(f.record, f.target):
		return dueIsOvertaken, 0
	case !p.requireSuccess && past.watched.after(f).isRenewed(f):
		return dueIsLeftToRunner, 0
	default:
		return dueAwaitsRun, p.pollAfter(past.poll, f.checkFacts)
	}
}

// isOvertaken reports whether the run in progress is of a later due time than those up to target.
func (p policy) isOvertaken(rec record, target time.Time) bool {
	own, run := rec.cursor(p.calendar.id), rec.Last()
	if own == nil || reached(p.calendar.next(own.After), target) {
		return false
	}
	return !run.Manual && run.Due.After(target)
}

// waitLimit returns how long a call waits without progress. The lease of a holder that has died may last for a TTL.
func (f dueFacts) waitLimit() time.Duration {
	if f.isHeld() {
		return outageLimit + f.ttl
	}
	return outageLimit
}

// after returns the state for the check that follows a step.
func (w dueWait) after(step dueStep, pause time.Duration, f dueFacts) dueWait {
	if step == dueSleeps {
		w.progress = f.localNow.Add(max(0, pause))
		return w
	}
	w.poll = pause
	if step == dueAwaitsRun {
		w.progress, w.watched = f.localNow, w.watched.after(f)
	}
	return w
}

// watchedLease is the lease of another replica's run, as it was first seen. Only a renewal is a sign of life, because
// the lease of a killed runner also lasts for a while.
type watchedLease struct {
	token  fence.Token
	expiry time.Time // Without a renewal the lease has ended by this local time.
}

// after returns the lease to watch from now on, which is l unless f shows another one.
func (l watchedLease) after(f dueFacts) watchedLease {
	held := f.runnersLease()
	if held == nil || l.is(held) {
		return l
	}
	const rounding = 2 * time.Second // etcd counts in seconds.
	return watchedLease{token: held.Token, expiry: f.localNow.Add(held.RetryIn + held.Skew + rounding)}
}

func (l watchedLease) is(held *guard.HeldError) bool {
	return !l.expiry.IsZero() && l.token == held.Token
}

// isRenewed reports whether the lease in f outlasts l.
func (l watchedLease) isRenewed(f dueFacts) bool {
	held := f.runnersLease()
	return held != nil && f.readAt.Add(held.RetryIn).After(l.expiry)
}

// runnersLease returns the lease of another replica's scheduled run, or nil if the lock is not known to have one.
func (f dueFacts) runnersLease() *guard.HeldError {
	held, isRefused := errors.AsType[*guard.HeldError](f.err)
	run := f.record.Last()
	switch {
	case !isRefused, held.RetryIn <= 0: // The store has not said when the lease ends.
		return nil
	case held.Token != run.Token, run.Manual, f.isOwnAttempt:
		return nil
	default:
		return held
	}
}
