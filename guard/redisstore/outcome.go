package redisstore

import (
	"context"
	"slices"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// This file decides what an error reply says about the outcome of a request. [guard.Store] has the rule.

// refusalCodes are the replies that prove, like those of [lane.IsRejection], that a request has granted nothing.
// They end a script before its grant, except for a missing right; see [Store.undoHalfDone].
var refusalCodes = slices.Concat(permanentCodes, unsupportedCodes, forbiddenCodes, []string{
	"should be of string type", // This is WRONGTYPE for DELEX.
	"non local key",            // The node of a Cluster has lost the slot.

	// Before Redis 7.0, the rejection of a script's first write stands inside a general error.
	"-OOM ", "-READONLY ", "-MISCONF ", "-NOREPLICAS ",
})

// isRefusal reports whether err is a reply that is known to mean that the request was not carried out.
func isRefusal(err error) bool {
	return lane.IsRejection(err) || lane.IsServerError(err) && hasCode(err, refusalCodes)
}

// mayHaveRun reports whether err is any other reply, such as that of a proxy which has stopped waiting.
func mayHaveRun(err error) bool { return lane.IsServerError(err) && !isRefusal(err) }

// undoHalfDone abandons r if the server may have granted it and then denied a command that comes later: WAIT,
// or one in the rest of the script. It tries once, since the release may need the same right.
func (s *Store) undoHalfDone(ctx context.Context, r guard.Request, res result, err error) {
	if !lane.IsServerError(err) {
		return
	}
	waitDenied := s.replicas > 0 && res.unknown && isPermanent(err)
	scriptGoesOn := r.Places > 0 || s.replicas > 0 // Other scripts need no further right after their grant.
	if waitDenied || scriptGoesOn && hasCode(err, scriptRightsCodes) {
		_ = s.Release(ctx, guard.Lease{Request: r}) // The lease expires otherwise.
	}
}
