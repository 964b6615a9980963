package job

import (
	"errors"
	"time"
)

// This file decides what Run does after a check. It sends nothing and changes nothing.

const (
	// An idle replica reads the record this often. It then notices a clock that was set, a machine that was
	// suspended, and a store that lost the record.
	idleCheck = 5 * time.Minute

	// Run waits this long before it reads the record again, after it has held the lock or was refused. Many jobs are
	// due at the same moment, and these reads would delay those that have not begun.
	rereadPause = time.Second
)

// runFacts is what Run knows after a check.
type runFacts struct {
	checkFacts
	poll    time.Duration // This was the pause before the check if the previous one was incomplete, and is otherwise zero.
	backlog time.Duration // See [replica.backlog].
}

// runStep is what Run does after a check.
type runStep uint8

const (
	runEnds      runStep = iota // The caller has left, or the error is incurable.
	runPolls                    // The check was incomplete, and is repeated after growing pauses.
	runSleeps                   // There is nothing to do for now.
	runYields                   // The check was postponed in favour of other jobs.
	runContinues                // This replica has held the lock, and there is more to do.
	runRereads                  // This replica has held the lock, and nothing is left to do. The next check finds the job idle.
)

// decideRun returns the next step, and the pause before the next check. The first row that applies decides.
func (p policy) decideRun(f runFacts) (runStep, time.Duration) {
	reread := rereadPause + f.backlog
	until := func(wake time.Time, limit time.Duration) time.Duration {
		return earliest(wake, f.now.Add(limit)).Sub(f.now)
	}
	switch {
	case f.isFinal():
		return runEnds, 0
	case f.isHeld():
		return runPolls, p.pollAfter(max(f.poll, reread/2), f.checkFacts) // pollAfter doubles it.
	case f.err != nil:
		return runPolls, p.pollAfter(f.poll, f.checkFacts)
	case f.idle.isIdle:
		return runSleeps, until(f.idle.wake, idleCheck)
	case f.postponed:
		return runYields, until(p.calendar.next(f.now), reread)
	}
	d := p.decide(f.record, f.now)
	if d.needsLock() {
		return runContinues, 0
	}
	return runRereads, until(d.wake, reread)
}

// reportTime returns when Run reports the job as blocked, or zero if it is not blocked. began is the start of the
// check, and previous the result for the check before. All three are by the local clock.
func reportTime(f checkFacts, began, previous time.Time) time.Time {
	switch {
	case f.isFinal(), f.err == nil, f.isHeldByRun():
		return time.Time{}
	case f.runErr != nil: // The attempt has made its own report, if one was needed.
		return time.Time{}
	case !previous.IsZero():
		return previous
	case f.ran, errors.Is(f.err, errFuture): // An unsaved outcome or a wrong clock is reported at once.
		return began
	default:
		return began.Add(outageLimit)
	}
}
