package httpguard

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// ServeUnlocked runs the handler of a route without its lock, because the store is unavailable. Call it from
// the [Respond] function of [New] or [JSON], with that function's arguments. It gives up mutual exclusion: the handler
// gets no fencing token, and may run beside any number of others, including one that holds the lock.
//
// The handler runs only if err matches guard.ErrUnavailable and not guard.ErrLost, the request's context has not
// ended, and the handler has not run yet. Otherwise ServeUnlocked calls [Error], as it does in the Respond function
// of [Idempotent] or [Track].
//
// The handler ends with its client, since there is no lock to keep a repeat waiting.
//
// Unlike a direct call of the handler, ServeUnlocked keeps the other rules of New. A shutdown waits for the handler,
// Error does not claim that the request was not processed, and an unfinished response is replaced. For that the
// Respond function is called a second time, with an error that matches guard.ErrLost.
//
// Like any middleware, a Respond function that reads the body first has to put a copy into r.Body.
func ServeUnlocked(w http.ResponseWriter, r *http.Request, err error) {
	f, offered := r.Context().Value(fallbackKey{}).(*fallback)
	mayRun := offered && !f.used && !ended(r.Context())
	if !mayRun || !refusedByOutage(err) {
		Error(w, r, err)
		return
	}
	f.used = true
	f.serve(w, r)
}

func refusedByOutage(err error) bool {
	return errors.Is(err, guard.ErrUnavailable) && !errors.Is(err, guard.ErrLost)
}

type fallbackKey struct{ scope.Key }

// fallback is what [ServeUnlocked] needs to know of a request that did not get its lock.
type fallback struct {
	route *route
	names []guard.Name
	body  io.ReadCloser
	notes *httpadapter.Notes // The Respond function may wrap the writer that has them.
	used  bool
}

// offer refuses the request with err, unless the Respond function calls ServeUnlocked.
func (f *fallback) offer(w http.ResponseWriter, r *http.Request, err error) {
	inner := r.WithContext(context.WithValue(r.Context(), fallbackKey{}, f))
	defer handBack(r, inner)
	f.route.refuse(w, inner, f.body, err)
}

func (f *fallback) serve(w http.ResponseWriter, r *http.Request) {
	body := r.Body // The Respond function may have read and replaced it.
	if _, inMemory := f.body.(*buffered); inMemory {
		body = rewound(f.body)
	}
	ctx, _ := labelled(r)
	ctx, done, err := f.route.locks.Track(ctx)
	if err != nil {
		f.route.refuse(w, r, body, err)
		return
	}
	defer done()
	// The outage no longer keeps the work around the route from finishing. ErrHeld clears that and nothing else.
	caller := &scope.Handler{Context: r.Context()}
	for _, name := range f.names {
		guard.ReportEnd(caller, name, guard.ErrHeld)
	}
	if work, tracked := r.Context().Value(begunKey{}).(*trackedWork); tracked {
		work.unlocked.Store(true)
	}
	x := f.route.newExchange(w, r, body)
	x.out.progress.useNotes(f.notes)
	x.answer(x.run(ctx))
}
