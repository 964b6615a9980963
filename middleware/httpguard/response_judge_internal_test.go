package httpguard

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The rows follow the cases of the judge. Each case has a row that the later ones would decide differently, and a row
// beside it that it must leave to them.
func TestTheFirstCaseOfTheJudgeThatAppliesDecides(t *testing.T) {
	const (
		success     = http.StatusOK
		unavailable = http.StatusServiceUnavailable
	)
	cause := errors.New("the handler was cut short")

	// The type verdicts has what New, Idempotent and Track make of one response.
	type verdicts struct{ lock, idempotent, track error }
	var (
		stands            = verdicts{}
		unfinished        = verdicts{cause, cause, cause}
		unfinishedOnRoute = verdicts{lock: cause, idempotent: cause}
		unfinishedInTrack = verdicts{track: cause}
		revoked           = verdicts{errRevoked, errRevoked, errRevoked}
	)

	// These complete the facts of a response with what has happened to its handler.
	cancelled := func(f responseFacts) responseFacts { f.context, f.cause = endedByGuard, cause; return f }
	timedOut := func(f responseFacts) responseFacts { f.context, f.cause = endedOtherwise, cause; return f }
	innerLockFailed := func(f responseFacts) responseFacts { f.cause = cause; return f }

	for _, row := range []struct {
		name  string
		facts responseFacts
		want  verdicts
	}{
		{"Track ignores an end that is not the Guard's", timedOut(responseFacts{}), unfinishedOnRoute},
		{"Track minds the Guard's cancellation", cancelled(responseFacts{}), unfinished},
		{"Track minds an inner lock", innerLockFailed(responseFacts{}), unfinished},

		{"an empty 200 may be a router's", cancelled(responseFacts{status: success, evidence: statusConfirmed}), unfinishedInTrack},
		{"an empty 200 was kept inside", cancelled(responseFacts{status: success, finishedInside: true}), stands},
		{"an empty 503 may be a TimeoutHandler's", cancelled(responseFacts{status: unavailable, finishedInside: true}), unfinishedInTrack},
		{"an empty 500 is the handler's", cancelled(responseFacts{status: http.StatusInternalServerError}), stands},
		{"a 503 with a body is the handler's", cancelled(responseFacts{status: unavailable, size: 1}), stands},
		{"a 503 that was sent is the handler's", cancelled(responseFacts{status: unavailable, delivery: sent}), stands},
		{"an empty 503 without a cancellation is the handler's", innerLockFailed(responseFacts{status: unavailable}), stands},

		{"silence without a cause is a success", responseFacts{}, stands},

		{"a hijacked connection is the handler's", cancelled(responseFacts{delivery: hijacked}), stands},
		{"a flushed response is still judged", cancelled(responseFacts{status: success, delivery: sent}), unfinished},

		{"a short body outweighs a plain status", timedOut(responseFacts{status: success, size: 1, extent: bodyShort}), unfinishedOnRoute},
		{"a short body outweighs an error", innerLockFailed(responseFacts{status: http.StatusNotFound, extent: bodyShort}), unfinished},
		{
			"a short body outweighs a confirmed status and a middleware inside",
			cancelled(responseFacts{status: success, evidence: statusConfirmed, size: 1, extent: bodyShort, finishedInside: true}),
			unfinished,
		},

		{"a middleware inside vouches for silence", cancelled(responseFacts{finishedInside: true}), stands},
		{"a middleware inside vouches for a bypassed response", cancelled(responseFacts{finishedInside: true, bypassed: true}), stands},

		{"a bypassed response outlasts a deadline", timedOut(responseFacts{bypassed: true}), stands},
		{"a bypassed response does not outlast the Guard", cancelled(responseFacts{status: http.StatusNoContent, bypassed: true}), unfinished},

		{"silence is no answer, even to HEAD", timedOut(responseFacts{extent: bodyComplete}), unfinishedOnRoute},
		{"an error for the framework is an answer", timedOut(responseFacts{delegated: true}), stands},
		{"an error for the framework does not outlast the Guard", cancelled(responseFacts{delegated: true}), unfinished},

		{"a complete body outweighs a failure", cancelled(responseFacts{status: success, size: 1, extent: bodyComplete, failed: true}), stands},
		{"a failure outweighs a plain status", innerLockFailed(responseFacts{status: success, failed: true}), unfinished},

		{"the Guard cuts a plain 2xx", cancelled(responseFacts{status: http.StatusCreated}), unfinished},
		{"the Guard cuts a provisional 200", cancelled(responseFacts{status: success, evidence: statusProvisional, size: 1}), unfinished},
		{"the Guard leaves a confirmed 2xx", cancelled(responseFacts{status: http.StatusCreated, evidence: statusConfirmed}), stands},
		{"the Guard leaves a 204", cancelled(responseFacts{status: http.StatusNoContent}), stands},
		{"the Guard leaves a 205", cancelled(responseFacts{status: http.StatusResetContent}), stands},
		{"the Guard leaves a redirect", cancelled(responseFacts{status: http.StatusMultipleChoices}), stands},

		{"a deadline cuts a provisional 200", timedOut(responseFacts{status: success, evidence: statusProvisional}), unfinishedOnRoute},
		{"a deadline cuts a planned status", timedOut(responseFacts{status: http.StatusCreated, onlyPlanned: true}), unfinishedOnRoute},
		{"a deadline leaves a plain 200", timedOut(responseFacts{status: success}), stands},

		{"an inner lock leaves a provisional 200", innerLockFailed(responseFacts{status: success, evidence: statusProvisional}), stands},
		{"an inner lock leaves a planned status", innerLockFailed(responseFacts{status: http.StatusCreated, onlyPlanned: true}), stands},

		{"a failure revokes a success", responseFacts{status: http.StatusCreated, revoked: true}, revoked},
		{"a failure revokes a redirect", responseFacts{status: http.StatusSeeOther, revoked: true}, revoked},
		{"a failure revokes a flush that has sent nothing", responseFacts{status: success, revoked: true, isStream: true}, revoked},
		{"a failure revokes a large success", responseFacts{status: success, revoked: true, delivery: sent, holding: true}, revoked},
		{"a failure leaves another", responseFacts{status: http.StatusBadRequest, revoked: true}, stands},
		{"a failure leaves a bypassed response", responseFacts{status: success, revoked: true, bypassed: true}, stands},
		{
			"a failure leaves what was passed on whole", responseFacts{status: success, revoked: true, delivery: sent},
			verdicts{idempotent: errRevoked},
		},
		{
			"a failure leaves a stream, unless it would be recorded as done",
			responseFacts{status: success, revoked: true, delivery: sent, holding: true, isStream: true},
			verdicts{idempotent: errRevoked},
		},

		{"a short body alone is not stored", responseFacts{status: success, extent: bodyShort}, verdicts{idempotent: errShortBody}},
		{"an open body alone is stored", responseFacts{status: success, extent: bodyOpen}, stands},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := verdicts{judge(row.facts, underNew), judge(row.facts, underIdempotent), judge(row.facts, underTrack)}
			assert.Equal(t, row.want, got)
		})
	}
}
