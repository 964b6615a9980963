package httpguard

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// statusClientGone is what access logs show for a client that left before its
// answer, a convention of nginx.
const statusClientGone = 499

// retryCap keeps Retry-After short: what is left of a lease bounds the wait for
// a holder that crashed and says little about one that renews.
const retryCap = 5 * time.Second

// problem is a problem details object.
//
// Source: RFC 9457, https://www.rfc-editor.org/rfc/rfc9457
type problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	Code   string `json:"code"`

	retryIn time.Duration // Retry-After is sent if it is more than 0
}

// Error answers r with the [status] and the problem that err stands for.
// It is what the middleware answers with, and serves handlers
// that meet such an error themselves and a function given to [Respond]. Nothing
// of the response may have been written before.
//
// A fence.ErrStale gives 412 if the refused token came with r (see [Presented]) or err matches
// [ErrBadRequest] too. Otherwise it counts as a lost lease, and so does a context that ended
// because the lease was lost. Unknown errors give 500, with the code lost if r is under a lock whose
// lease was lost.
//
// 409 and 503 promise that the request was not processed. So Error gives 500 in their place once work may have run:
//
//   - inside a handler that runs under a lock, and under [Track] once any work of the request has begun under one,
//   - for the error of a call that work under a lock has made with its context, such as an inner lock or a guard.Save,
//   - for a deadline, unless it has ended a wait for a lock or for the store.
//
// Without Track, Error cannot know of work that had ended before the call which failed.
//
// The client never sees the text of err, so Error logs the error behind a 500 to slog.Default, with the route. An
// [unknown outcome] goes to the observers. Error does not log an error that a middleware has reported already.
//
// [status]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md#status-codes
// [unknown outcome]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md#reports-of-unknown-outcomes
func Error(w http.ResponseWriter, r *http.Request, err error) {
	p := problemOf(r, err)
	if p.saysUnknown() {
		noteLost(r)
	}
	noteUnusable(w, r, err)
	reportProblem(r, p, err)
	h := w.Header()
	h.Del("Content-Length") // may be the handler's
	h.Set("Cache-Control", "no-store")
	if p.Status == statusClientGone {
		w.WriteHeader(p.Status)
		return
	}
	h.Set("Content-Type", "application/problem+json")
	if p.retryIn > 0 {
		// Up to a second more, so that not all who wait come back at once.
		d := min(p.retryIn, retryCap) + rand.N(time.Second)
		h.Set("Retry-After", strconv.Itoa(int((d+time.Second-1)/time.Second)))
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) //nolint:errchkjson // the client may be gone
}

const docs = "https://pkg.go.dev/github.com/holdfast-go/holdfast/"

// problemOf asks first what the client must know most: whether the handler ran.
func problemOf(r *http.Request, err error) problem {
	var lack *lackError
	silent, _ := errors.AsType[*unfinishedError](err)
	gone, ran := errors.Is(err, context.Canceled), mayHaveRun(r, err)
	cutByShutdown := (gone || errors.Is(err, guard.ErrClosed)) && errors.Is(context.Cause(r.Context()), guard.ErrClosed)
	refusedByShutdown := cutByShutdown && errors.Is(err, guard.ErrClosed) && !errors.Is(err, guard.ErrLost)
	switch {
	case errors.Is(err, errStopped): // while it waited, whatever the cause says
		return shuttingDown
	case refusedByShutdown && !ran:
		return shuttingDown
	case clientLeft(r, err):
		return problem{Status: statusClientGone}
	case silent != nil && !errors.Is(silent.cause, guard.ErrLost), cutByShutdown && ran:
		return outcomeUnknown
	case errors.Is(err, fence.ErrStale) && fromClient(r, err):
		return problem{docs + "fence#ErrStale", "Stale fencing token", http.StatusPreconditionFailed,
			"A later holder of the lock has been here. Acquire the lock again before the next attempt.", "fence_stale", 0}
	case errors.Is(err, fence.ErrStale):
		return problem{docs + "fence#ErrStale", "Lock lost", http.StatusInternalServerError, lostDetail, "fence_stale", 0}
	case errors.Is(err, guard.ErrLost), gone && errors.Is(context.Cause(r.Context()), guard.ErrLost):
		if cutByShutdown || errors.Is(err, guard.ErrClosed) || errors.Is(err, noResponseError{}) {
			return outcomeUnknown
		}
		return lockLost
	case errors.Is(err, ErrKeyReused):
		return problem{docs + "middleware/httpguard#ErrKeyReused", "Idempotency-Key reused", http.StatusUnprocessableEntity,
			"This key was used with another method, path, query or body. The request was not processed.", "key_reused", 0}
	case errors.Is(err, ErrNotReplayable):
		return problem{docs + "middleware/httpguard#ErrNotReplayable", "Already processed", http.StatusGone,
			"The request was processed earlier, but its response was too large to store. Do not send it again.", "not_replayable", 0}
	case errors.As(err, &lack):
		return problem{docs + "middleware/httpguard#ErrBadRequest", "Bad request", lack.status, lack.what, "invalid", 0}
	case errors.Is(err, ErrBadRequest):
		return problem{docs + "middleware/httpguard#ErrBadRequest", "Bad request", http.StatusBadRequest,
			"The request has no usable lock key.", "invalid", 0}
	case gone && r.Context().Err() != nil:
		return problem{Status: statusClientGone}
	case ran:
		return internalError(r, err)
	case errors.Is(err, guard.ErrHeld):
		return problem{docs + "guard#ErrHeld", "Locked", http.StatusConflict,
			"Another request holds the lock. This one was not processed and may be sent again.", "contended", retryIn(err)}
	case errors.Is(err, guard.ErrClosed):
		return shuttingDown
	case errors.Is(err, guard.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return storeUnavailable
	}
	return internalError(r, err)
}

const lostDetail = "The request was processed, but its lock was lost before the end. The outcome is unknown."

var (
	lockLost       = problem{docs + "guard#ErrLost", "Lock lost", http.StatusInternalServerError, lostDetail, "lost", 0}
	outcomeUnknown = problem{docs + "guard#ErrLost", "Outcome unknown", http.StatusInternalServerError,
		"The request was cut short after its processing had begun. The outcome is unknown.", "lost", 0}
	storeUnavailable = problem{docs + "guard#ErrUnavailable", "Store unavailable", http.StatusServiceUnavailable,
		"The lock could not be acquired. The request was not processed and may be sent again.", "unavailable", time.Second}
	shuttingDown = problem{docs + "guard#ErrClosed", "Shutting down", http.StatusServiceUnavailable,
		"The server is shutting down. The request was not processed and may be sent again.", "closed", time.Second}
)

// internalError is the problem for an error that has no status of its own.
func internalError(r *http.Request, err error) problem {
	p := problem{"about:blank", http.StatusText(http.StatusInternalServerError), http.StatusInternalServerError,
		"The server cannot process this request.", "other", 0}
	switch {
	case errors.Is(err, guard.ErrNested):
		p.Type, p.Code = docs+"guard#ErrNested", "nested"
	case errors.Is(err, guard.ErrUnsupported):
		p.Type, p.Code = docs+"guard#ErrUnsupported", "unsupported"
	case errors.Is(err, guard.ErrInvalid):
		p.Type, p.Code = docs+"guard#ErrInvalid", "invalid"
	case leaseWasLost(r.Context()): // Drivers often report the cancellation in an error of their own.
		return lockLost
	}
	return p
}

// leaseWasLost reports whether a lease that ctx is under was lost, or has ended ctx. A shutdown leaves the lease standing.
func leaseWasLost(ctx context.Context) bool {
	cause := context.Cause(ctx)
	endedByLoss := errors.Is(cause, guard.ErrLost) && !errors.Is(cause, guard.ErrClosed)
	return endedByLoss || scope.Lost(ctx)
}

// begunKey leads to a bool, or under [Track] to a *trackedWork.
type begunKey = httpadapter.BegunKey

// begun reports whether r is the request of a handler that runs under its lock, or a tracked request that
// has begun work under one.
func begun(r *http.Request) bool {
	switch v := r.Context().Value(begunKey{}).(type) {
	case bool:
		return v
	case *trackedWork:
		return scope.Progressed(v.out.progress.ctx) || v.unlocked.Load()
	}
	return false
}

// mayHaveRun reports whether err must not be answered with "not processed".
func mayHaveRun(r *http.Request, err error) bool {
	if ran, known := r.Context().Value(begunKey{}).(bool); known { // A middleware knows whether its own handler has run.
		return ran
	}
	endedAWait := errors.Is(err, scope.ErrWaitEnded) || errors.Is(err, guard.ErrUnavailable)
	workTimedOut := errors.Is(err, context.DeadlineExceeded) && !endedAWait
	return begun(r) || errors.Is(err, scope.ErrInWork) || workTimedOut
}

// retryIn is more than 0 also where nothing is known of the holder.
func retryIn(err error) time.Duration {
	if held, ok := errors.AsType[*guard.HeldError](err); ok {
		return max(held.RetryIn, time.Millisecond)
	}
	return time.Millisecond
}

// fromClient reports whether the refused token is the one that the client sent.
func fromClient(r *http.Request, err error) bool {
	if errors.Is(err, ErrBadRequest) {
		return true
	}
	var stale *fence.StaleError
	if !errors.As(err, &stale) {
		return false
	}
	sent, err := Presented(r.Header)
	return err == nil && sent.Name == stale.Name && sent.Token == stale.Presented
}
