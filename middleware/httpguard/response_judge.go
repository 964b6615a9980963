package httpguard

import (
	"errors"
	"net/http"
)

// This file decides whether a handler that has returned has finished its work. It looks only at its arguments, and
// changes nothing. rules.md states the rules for users, under "Unfinished responses".

// middleware is the one that asks for a verdict.
type middleware uint8

const (
	underNew middleware = iota
	underTrack
	underIdempotent
)

// contextState says whether the handler's context has ended, and by whom.
type contextState uint8

const (
	alive          contextState = iota
	endedByGuard                // A shutdown or a lost lock has cancelled it.
	endedOtherwise              // A deadline has passed, or the client or the program has cancelled it.
)

// evidence is what the way in which a status was set says about the work.
type evidence uint8

const (
	// A plain status is neither provisional nor confirmed. Most calls of WriteHeader set one.
	statusPlain evidence = iota

	// A provisional status is an implicit 200 from before the context ended, so the work may have gone on.
	statusProvisional

	// A confirmed status is one that the handler has chosen after the Guard had cancelled it.
	statusConfirmed
)

// responseFacts has all that [judge] needs. It is gathered once, when the handler has returned.
type responseFacts struct {
	// These describe the response.
	status   int // It is 0 if the handler has chosen none.
	evidence evidence
	size     int64 // It counts the bytes of the body.
	extent   extent
	delivery delivery
	holding  bool // At least its end is still held back.
	isStream bool // The handler has flushed it or taken the connection, or a write to the client has failed.
	revoked  bool // A failure was reported after its status, as by a transaction that cannot commit.

	// These describe the handler's context.
	context contextState
	cause   error // It says why the context has ended, or else why a lock inside the handler has failed. It may be nil.

	// A middleware inside has seen the handler finish.
	finishedInside bool

	// These come from a framework's adapter.
	bypassed    bool // The response has begun without the buffer.
	delegated   bool // The handler has returned an error for its framework to answer.
	failed      bool // The handler has reported a failure that its response does not show.
	onlyPlanned bool // The handler has chosen a success while its context was alive, and has sent nothing since.
}

var (
	errShortBody = errors.New("its body is shorter than its Content-Length")
	errRevoked   = errors.New("a failure has followed its successful status")
)

// judge returns why the handler may not have finished, or nil if its response stands. The first case that applies decides.
func judge(f responseFacts, under middleware) (cause error) {
	switch {
	case under == underTrack && f.context == endedOtherwise: // This has nothing to do with locks.
		return nil
	case under == underTrack && f.context == endedByGuard && f.mayBeFromRouter():
		return f.cause
	case f.cause != nil && !f.showsFinished():
		return f.cause
	case f.revoked && f.status < http.StatusBadRequest && f.canBeRevoked(under):
		return errRevoked
	case under == underIdempotent && f.extent == bodyShort: // A response that is replayed must be whole.
		return errShortBody
	}
	return nil
}

// canBeRevoked reports whether a failure after the status takes the response back. A stream is left alone, since its
// client has acted on what it got, and handlers and timeouts report its ordinary end as a failure too.
func (f responseFacts) canBeRevoked(under middleware) bool {
	switch {
	case f.bypassed:
		return false
	case f.delivery == unsent, under == underIdempotent:
		return true
	}
	return f.holding && !f.isStream
}

// mayBeFromRouter reports whether something between Track and the handler may have answered in the handler's place.
func (f responseFacts) mayBeFromRouter() bool {
	isEmpty := f.delivery == unsent && f.size == 0
	switch {
	case !isEmpty:
		return false
	case f.status == http.StatusOK: // Routers answer so for a silent handler.
		return !f.finishedInside
	}
	return f.status == http.StatusServiceUnavailable // An http.TimeoutHandler answers so for a running one.
}

// showsFinished reports whether the response shows that its handler has finished, although something may have cut that
// short. The first case that applies decides.
func (f responseFacts) showsFinished() bool {
	switch {
	case f.delivery == hijacked: // Whatever the handler has said on its connection cannot be taken back.
		return true
	case f.extent == bodyShort:
		return false
	case f.finishedInside:
		return true
	case f.bypassed:
		return f.context != endedByGuard
	case f.status == 0:
		// A middleware outside could take the Guard's cancellation for a client that has left, and answer nothing.
		return f.delegated && f.context != endedByGuard
	case f.extent == bodyComplete:
		return true
	case f.failed:
		return false
	case f.context == endedByGuard:
		return f.evidence == statusConfirmed || !isSuccessWithBody(f.status)
	case f.context == endedOtherwise:
		return f.evidence != statusProvisional && !f.onlyPlanned
	}
	return true // Only a lock inside the handler has failed, and the handler has answered nevertheless.
}

// isSuccessWithBody reports whether status is a 2xx that a body may follow.
func isSuccessWithBody(status int) bool {
	return status/100 == 2 && status != http.StatusNoContent && status != http.StatusResetContent
}
