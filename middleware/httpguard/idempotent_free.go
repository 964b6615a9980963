package httpguard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// FreeKeyIf adds to the responses that [Idempotent] does not store, so that the client can use the
// key again, for example after it has corrected an invalid request. f gets the status and header that
// the handler chose, and must return true only if the handler did nothing. It is not asked about an
// unknown outcome. The option may be given several times, and has no effect on [New]. It panics if f
// is nil.
func FreeKeyIf(f func(status int, header http.Header) bool) Option {
	if f == nil {
		panic("httpguard: FreeKeyIf: the function is nil")
	}
	return func(m *route) { m.frees = append(m.frees, f) }
}

// noteLost tells an Idempotent around r that the response stands for an unknown outcome.
func noteLost(r *http.Request) {
	if c := claimAround(r); c != nil {
		c.lost.Store(true)
	}
}

// unusableKey leads to the [ErrBadRequest] with which a middleware refuses the request.
type unusableKey struct{ scope.Key }

// noteUnusable tells the middlewares around r that its handler has not run, if [Error] answers in w for that refusal. Any
// other answer of a [Respond] function may be that of a handler which it has called.
func noteUnusable(w http.ResponseWriter, r *http.Request, err error) {
	refusal, isRefused := r.Context().Value(unusableKey{}).(error)
	if !isRefused || !errors.Is(err, refusal) {
		return
	}
	for outer := enclosing(r.Context(), w); outer != nil; outer = enclosing(outer.progress.ctx, w) {
		outer.isUnusable.Store(true)
	}
}

// freesKey reports whether the handler's response declares that it did nothing.
func (m *idempotent) freesKey(c *capture, lost bool) bool {
	status, header := c.chosen()
	if c.out.isUnusable.Load() { // A repeat with a corrected Content-Type would otherwise get the stored 415.
		return true
	}
	switch status {
	case http.StatusTemporaryRedirect, http.StatusPermanentRedirect: // The client sends the same key to the new path.
		return true
	case http.StatusConflict, http.StatusTooManyRequests, http.StatusServiceUnavailable:
		// A Retry-After of an outer middleware says nothing about the handler.
		if after := header.Get("Retry-After"); after != "" && after != c.before.Get("Retry-After") {
			return true
		}
	}
	return !lost && slices.ContainsFunc(m.frees, func(f func(int, http.Header) bool) bool { return f(status, header.Clone()) })
}

// FreeKey deletes what [Idempotent] has stored for one Idempotency-Key, so that the next request with
// it runs the handler. Call it once you have found out that the first request took no effect. locks is
// the Guard or class of the middleware, key is the header's value as the client sent it, and caller is
// what the caller function returned to the middleware for that client. For [Header] and [Cookie] that is always the
// value as it was sent, and not its hash.
//
// found is false if nothing was stored, which may mean that an argument is wrong. While the first
// request is running, FreeKey returns guard.ErrHeld and changes nothing. Once its response is stored, FreeKey waits
// up to 2 s for the release of its lock. A handler that has lost that lock, by an outage or MaxHold, may still be
// running, and its response is stored when it arrives unless the key is in use again.
// A malformed key or an empty caller is a guard.ErrInvalid.
func FreeKey(ctx context.Context, locks *guard.Guard, key string, caller ...string) (found bool, err error) {
	if locks == nil {
		return false, fmt.Errorf("%w: FreeKey: the guard is nil", guard.ErrInvalid)
	}
	parts, err := keyName(caller, http.Header{keyHeader: {key}})
	if err != nil {
		return false, fmt.Errorf("%w: FreeKey: %s", guard.ErrInvalid, err.Error())
	}
	name := locks.With(guard.RunToCompletion(0)).Name(parts...) // No function of the user's runs here.
	found, err = deleteRecord(ctx, name.Wait(0))
	if !errors.Is(err, guard.ErrHeld) {
		return found, err
	}
	stored, _, loadErr := guard.Load[record](ctx, name)
	if loadErr != nil || !stored.hasAnswer() {
		return false, cmp.Or(loadErr, err)
	}
	return deleteRecord(ctx, name.Wait(storeWait)) // The release of the lock follows the response.
}

// deleteRecord takes the lock of a key, and deletes its record if it has one.
func deleteRecord(ctx context.Context, name guard.Name) (found bool, err error) {
	return guard.Value(ctx, name, func(ctx context.Context) (bool, error) {
		_, found, err := guard.Load[record](ctx, name)
		if !found {
			return false, err
		}
		return true, guard.Delete(ctx, name)
	})
}
