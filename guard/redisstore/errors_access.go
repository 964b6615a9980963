package redisstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// access records what the server has accepted, to tell a setup that is being changed from a wrong
// one. Operations that need different rights have separate records. Otherwise the success of one
// would keep the refusal of another from becoming final.
type access struct {
	login operation // Every success counts for it.

	acquire, enter, share, renew, stay, release, exit operation
	save, load, look, force, mirror                   operation
	wait, barrier, info, scan, memory                 operation
}

type operation struct {
	storekit.Access
	keys atomic.Pointer[[]string] // They are those of the first script call that was accepted.
}

// answered notes that the server has run q for op. It writes nothing in the usual case.
func (a *access) answered(op *operation, q *lane.Request) {
	a.login.answered(q)
	op.answered(q)
	if w := q.Wait(); w.Asked > 0 && !w.FellShort() {
		a.wait.Accepted()
	}
}

func (op *operation) answered(q *lane.Request) {
	if op.keys.Load() == nil {
		op.keys.Store(new(q.Keys()))
	}
	op.Accepted()
}

// refused returns the permanent error final if op has never worked or has been refused for too
// long. Otherwise it returns cause as an outage.
func (op *operation) refused(name string, cause, final error) error {
	switch {
	case op.Passing():
		return unavailable(name, cause, false)
	case op.Worked():
		return fmt.Errorf("refused for two minutes: %w", final)
	}
	return final
}

// judge returns final, which explains cause, unless the server is refusing what it has accepted before.
func (e *engine) judge(ctx context.Context, op *operation, name string, cause, final error) error {
	switch {
	case !isPermanent(final) || isAboutRequest(cause):
		return final
	case isAboutLogin(cause) || e.lostKeys(ctx, &e.access.login):
		return e.access.login.refused(name, cause, final)
	case isAboutKeys(cause) && !e.lostKeys(ctx, op): // Other names still work, so this one never did.
		return final
	}
	return op.refused(name, cause, final)
}

// mayBeBack reports whether a request deserves one more attempt although judge has found its error
// permanent. The right may have come back between the refusal and the script of lostKeys.
func (e *engine) mayBeBack(judged error) bool {
	return isPermanent(judged) && redis.IsPermissionError(judged) && e.access.login.Worked()
}

// lostKeys reports whether the server no longer runs a script on the keys that op first had. The
// script does nothing. If it gets no answer, the keys count as lost, which leads to another attempt.
func (e *engine) lostKeys(ctx context.Context, op *operation) bool {
	keys := op.keys.Load()
	if keys == nil {
		return false
	}
	_, err := await(ctx, func(ctx context.Context) (any, error) { return nil, lane.EvalNothing(ctx, e.rdb, *keys) })
	return err != nil
}

// isAboutRequest reports whether a permanent error does not depend on the server's settings.
func isAboutRequest(err error) bool {
	return errors.Is(err, redis.ErrClosed) || storekit.IsPanic(err) || hasCode(err, requestCodes)
}

// isAboutLogin reports whether a permanent error concerns every request on a new connection.
// Apart from the server's answers, those are the failures of TLS.
func isAboutLogin(err error) bool { return !lane.IsServerError(err) || hasCode(err, loginCodes) }

// isAboutKeys reports whether the server may run the same script for another name.
func isAboutKeys(err error) bool {
	_, moved := redis.IsMovedError(err)
	return moved || redis.IsPermissionError(err) && strings.Contains(err.Error(), "to access")
}

// entering returns the record for a request by the full rule. Shared locks need more rights.
func (a *access) entering(r guard.Request) *operation {
	if r.Places > 0 {
		return &a.share
	}
	return &a.enter
}
