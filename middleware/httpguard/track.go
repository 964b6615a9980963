package httpguard

import (
	"context"
	"maps"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/guard"
)

// Track returns a middleware that makes each request running work of locks, as guard.Guard.Track does. A
// shutdown then waits for the request and lets it take further locks. It takes no lock itself and sends
// nothing to the store. Put it around the router. With gin or echo use the Track of ginguard or echoguard
// instead. Stop the server with guard.Guard.ShutdownWith.
//
// A request that arrives once the Guard accepts no new work gets 503, on any route. If the shutdown runs out
// of time it cancels the request's context. The rules for [unfinished responses] say what the client
// gets from a handler that is cut short by that, or by a lock that was lost or unreachable.
//
// Once any work of the request has begun under a lock, [Error] answers 500 in place of 409 and 503, which
// say that the request was not processed. Filling the cache of guard.Remember does not count as such work.
//
// A handler that never ends by itself, such as that of a WebSocket, holds up the shutdown until its
// deadline. Let it return when the channel of guard.Name.Closed is closed, or leave its route untracked.
//
// Only a cancelled request's response is buffered. The ResponseWriter has the same methods as under New, and
// keeps the io.ReaderFrom of the server, so a download can use sendfile. Of the options only [Respond]
// applies. Track panics as New does.
//
// [unfinished responses]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md#unfinished-responses
func Track(locks *guard.Guard, opts ...Option) func(http.Handler) http.Handler {
	if locks == nil {
		panic("httpguard: Track: the guard is nil")
	}
	newRoute := routes(locks, nil, opts)
	return func(next http.Handler) http.Handler { return tracker{newRoute(next)} }
}

type tracker struct{ *route }

func (m tracker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, name := labelled(r)
	ctx, done, err := m.locks.Track(ctx)
	if err != nil {
		m.refuse(w, r, r.Body, err)
		return
	}
	defer done()
	out := new(writer)
	out.wrap(w, r, underTrack)
	if !begun(r) {
		ctx = context.WithValue(ctx, begunKey{}, &trackedWork{out: out})
	}
	inner := out.requestFor(ctx, r)
	defer handBack(r, inner)
	defer name.adoptPattern(inner)
	before := maps.Clone(w.Header())
	returned := false
	defer func() {
		if !returned && cancelledByGuard(ctx) {
			out.discard(before)
		}
	}()
	if aborted := m.run(out.expose(), inner); aborted {
		out.resetIfNeeded()
		panic(http.ErrAbortHandler)
	}
	returned = true
	if cause := out.unfinished(); cause != nil {
		err := &unfinishedError{cause}
		if !out.begun() && !clientLeft(r, err) {
			reportUnknown(inner, err)
		}
		m.retract(out, r, r.Body, before, err)
		return
	}
	out.buffer.end()
}

// trackedWork is one request under Track.
type trackedWork struct {
	out      *writer
	unlocked atomic.Bool // ServeUnlocked has run a handler.
}
