package httpguard

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/guard"
)

// Track returns a middleware that makes each request running work of locks, as guard.Guard.Track does. A
// shutdown then waits for the request and lets it take further locks. It takes no lock itself and sends
// nothing to the store. Put it around the router, and stop the server with guard.Guard.ShutdownWith.
//
// A request that arrives once the Guard accepts no new work gets 503, on any route. If the shutdown runs out
// of time it cancels the request's context. A handler that is cut short by that, or by a lock that was lost
// or unreachable, does not answer 200 by default; see the package comment. Routers call WriteHeader in their
// handlers' place, so after that cancellation any 200 counts as an implicit one, unless [New] or [Idempotent]
// has kept it. The empty 503 of [http.TimeoutHandler] then also becomes the 500 with the code "lost". Half a
// body passes only if a middleware inside has buffered all of it until after the cancellation.
//
// Once any work of the request has begun under a lock, [Error] answers 500 in place of 409 and 503, which
// say that the request was not processed.
//
// A handler that never ends by itself, such as that of a WebSocket, holds up the shutdown until its
// deadline. Let it return when the channel of guard.Name.Closed is closed, or leave its route untracked.
//
// Only a cancelled request's response is buffered. The ResponseWriter has the same methods as under New, so
// it is no io.ReaderFrom. Of the options only [Respond] applies. Track panics as New does.
func Track(locks *guard.Guard, opts ...Option) func(http.Handler) http.Handler {
	if locks == nil {
		panic("httpguard: Track: the guard is nil")
	}
	newRoute := routes(locks, nil, opts)
	return func(next http.Handler) http.Handler { return tracker{newRoute(next)} }
}

type tracker struct{ *route }

func (m tracker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, done, err := m.locks.Track(r.Context())
	if err != nil {
		m.refuse(w, r, err)
		return
	}
	defer done()
	work := &trackedWork{ctx: ctx}
	if !begun(r) {
		ctx = context.WithValue(ctx, begunKey{}, work)
	}
	inner := r.WithContext(ctx)
	defer handBack(r, inner)
	before := maps.Clone(w.Header())
	out := &writer{ResponseWriter: w, ctx: ctx, head: r.Method == http.MethodHead, over: true, tracked: true}
	m.next.ServeHTTP(out.expose(), inner)
	if err := work.unfinished(out); err != nil {
		m.retract(out, r, before, err)
		return
	}
	out.end()
}

// trackedWork is one request under Track.
type trackedWork struct {
	ctx      context.Context
	finished atomic.Bool // New or Idempotent has kept the response, although the request was cancelled.
}

// unfinished is [writer.unfinished] for a response that has passed through a router and its middlewares.
func (t *trackedWork) unfinished(out *writer) *unfinishedError {
	if !cancelledByGuard(t.ctx) {
		if ended(t.ctx) { // This has nothing to do with locks, so it is answered as without Track.
			return nil
		}
		return out.unfinished()
	}
	cancelled := &unfinishedError{context.Cause(t.ctx)}
	empty := !out.sent && out.size == 0
	if empty && out.status == http.StatusServiceUnavailable { // http.TimeoutHandler answers so for a running handler.
		return cancelled
	}
	if t.finished.Load() || out.hijacked {
		return nil
	}
	// Routers and wrappers call WriteHeader for their handlers, so here any 200 may be an implicit one.
	begunEarlier := out.over && !out.complete()
	if out.status == http.StatusOK && (empty || begunEarlier) {
		return cancelled
	}
	return out.unfinished()
}

func cancelledByGuard(ctx context.Context) bool { return errors.Is(context.Cause(ctx), guard.ErrLost) }

// noteFinished tells a Track around r that the response is that of a handler which has finished.
func noteFinished(r *http.Request) {
	if !cancelledByGuard(r.Context()) {
		return
	}
	if work, ok := r.Context().Value(begunKey{}).(*trackedWork); ok {
		work.finished.Store(true)
	}
}
