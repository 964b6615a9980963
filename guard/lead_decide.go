package guard

import "errors"

// This file decides whether Lead returns after a term. It sends nothing and changes nothing.

// termFacts says how a term has ended, or the wait for one.
type termFacts struct {
	err        error // The call for the lock has returned this. It includes own.
	callerLeft bool  // The context of Lead had ended by then.

	// These are of the moment when the function returned, and are zero if it was not called.
	own               error // The function has returned this. After a Shutdown it includes ErrClosed.
	wasLeader         bool  // The lease was held, as far as this process knew.
	endedBeforeCaller bool  // The context of Lead had not ended.
}

// isLost reports whether the lease was lost. The release may have been the first to show that.
func (t termFacts) isLost() bool { return errors.Is(t.err, ErrLost) }

// hasFailed reports whether the function has returned another error than a lost lease.
func (t termFacts) hasFailed() bool { return t.own != nil && !errors.Is(t.own, ErrLost) }

// leadStep is what follows a term. All steps but leadStandsAgain end Lead with the term's error.
type leadStep uint8

const (
	leadEndsAsLeader leadStep = iota // The function has returned with the lease held: by itself, cancelled, or at a Shutdown.
	leadFailsForGood                 // Another term, or another wait, would end in the same way.
	leadIsCancelled                  // The caller has left during the wait, or during a term that was lost.
	leadStandsAgain                  // Lead waits for another term.
)

// decideLead says what follows a term. The first row that applies decides.
func decideLead(t termFacts) leadStep {
	failedByLoss := t.hasFailed() && t.isLost() // The lost lease is taken for the reason of the failure.
	switch {
	case t.wasLeader && !failedByLoss:
		return leadEndsAsLeader
	case t.hasFailed() && permanent(t.own):
		return leadFailsForGood
	case t.callerLeft && !t.endedBeforeCaller: // If the term has ended first, the next wait returns the caller's cause.
		return leadIsCancelled
	case !t.isLost() && !isRetryable(t.err):
		return leadFailsForGood
	default:
		return leadStandsAgain
	}
}
