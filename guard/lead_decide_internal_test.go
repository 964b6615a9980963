package guard

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEachEndOfATermGetsItsDecision(t *testing.T) {
	t.Parallel()
	errOwn := errors.New("the leader's own error")
	ownAndLost, invalidAndLost := errors.Join(errOwn, ErrLost), errors.Join(ErrInvalid, ErrLost)
	reached := map[leadStep]bool{}
	for _, row := range []struct {
		name string
		term termFacts
		next leadStep
	}{
		{"it returns nil", termFacts{wasLeader: true, endedBeforeCaller: true}, leadEndsAsLeader},
		{"it fails", termFacts{err: errOwn, own: errOwn, wasLeader: true, endedBeforeCaller: true}, leadEndsAsLeader},
		{"it returns nil, and the release finds a loss", termFacts{err: ErrLost, wasLeader: true}, leadEndsAsLeader},
		{"it returns the loss of another lock", termFacts{err: ErrLost, own: ErrLost, wasLeader: true}, leadEndsAsLeader},
		{"it is cancelled", termFacts{err: context.Canceled, own: context.Canceled, wasLeader: true, callerLeft: true}, leadEndsAsLeader},
		{"it is shut down", termFacts{err: ErrClosed, own: ErrClosed, wasLeader: true, endedBeforeCaller: true}, leadEndsAsLeader},
		{"it fails, and the release finds a loss", termFacts{err: ownAndLost, own: errOwn, wasLeader: true}, leadStandsAgain},

		{"it fails for good after a loss", termFacts{err: invalidAndLost, own: ErrInvalid}, leadFailsForGood},
		{"it returns a loss with a permanent error", termFacts{err: invalidAndLost, own: invalidAndLost}, leadStandsAgain},
		{"the wait fails for good", termFacts{err: ErrUnsupported}, leadFailsForGood},
		{"the Guard is closed", termFacts{err: ErrClosed}, leadFailsForGood},

		{"the caller leaves during the wait", termFacts{err: context.Canceled, callerLeft: true}, leadIsCancelled},
		{"the caller leaves during an outage", termFacts{err: ErrUnavailable, callerLeft: true}, leadIsCancelled},
		{"the caller leaves during a lost term", termFacts{err: ErrLost, own: ErrLost, callerLeft: true}, leadIsCancelled},
		{"the caller leaves after a lost term", termFacts{err: ErrLost, callerLeft: true, endedBeforeCaller: true}, leadStandsAgain},

		{"the term is lost", termFacts{err: ErrLost, own: ErrLost, endedBeforeCaller: true}, leadStandsAgain},
		{"the queue is full", termFacts{err: ErrHeld}, leadStandsAgain},
		{"the store is unreachable", termFacts{err: ErrUnavailable}, leadStandsAgain},
	} {
		assert.Equal(t, row.next, decideLead(row.term), row.name)
		reached[row.next] = true
	}
	assert.Len(t, reached, int(leadStandsAgain)+1, "each step needs a row")
}
