package httpguard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/grants"
	"github.com/holdfast-go/holdfast/internal/scope"
)

var (
	// ErrKeyReused reports that the caller has used the Idempotency-Key for a different request.
	// The handler did not run. [Error] answers 422.
	ErrKeyReused = errors.New("httpguard: the Idempotency-Key belongs to another request")

	// ErrNotReplayable reports that the request was processed earlier, but that its response was
	// too large to store. [Error] answers 410.
	ErrNotReplayable = errors.New("httpguard: the response was too large to store")
)

var errAborted = errors.New("httpguard: the handler has panicked, or aborted its response")

// Idempotent returns a middleware that runs a handler at most once for each caller and
// Idempotency-Key header, over all processes that share the store. For keep, 1 s to 366 days,
// repeats get the first response: its status, the headers and trailers that the handler set
// except Set-Cookie, its exact body, and "Idempotent-Replayed: true".
//
// caller names the authenticated sender, so that nobody reads another's response. It has to include the sender's
// tenant, since the host of a request is not compared. On a route without authentication, such as a sign-up, it
// may return a constant. The keys must then be unguessable, such as random UUIDs. GET, HEAD, OPTIONS and TRACE
// pass through, and so does a request for which caller returns [ErrSkip]. The header is read after caller has
// returned, so for a webhook caller can copy the key from another one.
//
// A key has 1 to 255 printable ASCII characters, and "abc" in quotes is the same as abc. Without quotes it cannot
// contain a comma or a quote. A repeat must have the same body byte for byte, except for a multipart boundary.
// The middleware's own responses are:
//
//	400  the key is missing or malformed, or the caller is empty
//	409  the first request is still running                               Retry-After
//	410  the first response was sent, but exceeded about 47 KiB
//	413  the request body exceeds 1 MiB, or the limit set by [ReadAhead]
//	422  the key was used with another method, path, query or body
//	500  the first request panicked, was cut short, or its process died (guard.ErrLost)
//	503  the store is unreachable, and this request was not processed     Retry-After
//
// The 503 can come a few seconds after the request's deadline, and the handler does not run then. The Guard's observers
// see it as a failed call, which begins and ends when the store is given up. They see no call for a replay.
//
// Whatever consumes the body must come after Idempotent, unless it restores the body or parses it as the request's
// form. Otherwise the request gets 500 (guard.ErrInvalid), its handler does not run, and the mistake is logged once for
// each Request.Pattern. Idempotent cannot notice that for a body of unknown length, one that was read in part, a
// compressed one of up to 32 bytes, and a form that was parsed after its body was gone. A key that is reused with
// another body may then get the first response instead of 422.
//
// Every status that the handler chose is replayed, including 5xx, because a failed handler may have
// done part of its work. The exceptions declare that it did nothing, and free the key: a 409, 429 or
// 503 that has a Retry-After header, a 307 or 308, and what [FreeKeyIf] adds. So does the 4xx with which [New] or [JSON]
// refuses an unusable request, unless a [Respond] function writes its own. A handler that chooses no status has answered 200.
//
// An [unfinished response] is not stored: this request and all repeats get the 500
// until [FreeKey] is called or keep is over.
//
// A client that hangs up, an outage of the store and guard.MaxHold do not cancel the handler. Its context keeps
// the request's values and deadline, and ends if an outer lock is lost or guard.Guard.Shutdown runs
// out of time. It must write its response before it returns. Up to 64 KiB are buffered until then,
// even after Flush, and the connection cannot be hijacked. The response waits up to 2 s to be
// stored; after that, storing goes on in the background for a minute, and Shutdown waits for it. Write
// returns no error when the client has left, so a handler must not stream without end. A stored response does not wait
// for the release of the key's lock, so the observers may see that call end after the request.
//
// guard.RunToCompletion has no effect on Idempotent, whose handler runs under no lock. To let the handler
// outlast the request's deadline, put [New] with that option after Idempotent.
//
// The handler gets no fencing token from Idempotent. A fence checks the locks around Idempotent only while the handler
// holds no other, see fence.Grants. If the store fails just as a key is claimed, repeats may get the
// 500 although the handler never ran. A response that is stored in the background is replayed from then on, even to
// a client that has had the 500, but guard.Guard.Close does not wait for that and may cut it short.
//
// The store must be a guard.Saver, and locks must not have guard.AtMost or guard.Shared. Otherwise
// requests get 500 and the handler does not run. [Respond] applies; [MaxWait] does not, since no
// request waits for another. The [manual] has a recipe for that. Idempotent panics as [New] does, and if keep is
// out of range.
//
// Source: https://datatracker.ietf.org/doc/draft-ietf-httpapi-idempotency-key-header/
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/idempotency.md
// [unfinished response]: https://github.com/holdfast-go/holdfast/blob/main/middleware/httpguard/rules.md#unfinished-responses
func Idempotent(locks *guard.Guard, caller Key, keep time.Duration, opts ...Option) func(http.Handler) http.Handler {
	if locks == nil || caller == nil {
		panic("httpguard: Idempotent: the guard or the caller function is nil")
	}
	if keep < time.Second || keep > 366*24*time.Hour {
		panic(fmt.Sprintf("httpguard: Idempotent: keep is %v: want 1s to 366 days", keep))
	}
	locks = locks.With(guard.RunToCompletion(0)) // The lock of a key guards only its record.
	newRoute := routes(locks, idempotencyKey(caller), append([]Option{ReadAhead(wholeBodyLimit)}, opts...))
	return func(next http.Handler) http.Handler {
		return &idempotent{newRoute(next), keep}
	}
}

type idempotent struct {
	*route
	keep time.Duration
}

// claimedKey marks the context of a handler with the name that was claimed for it. Without it a
// request that meets the middleware twice would conflict with itself.
type claimedKey struct {
	scope.Key
	name string
}

func (m *idempotent) ServeHTTP(w http.ResponseWriter, original *http.Request) {
	if isSafe(original.Method) {
		m.next.ServeHTTP(w, original)
		return
	}
	r, named := askingForCaller(original)
	name, err := m.name(r)
	named()
	if errors.Is(err, ErrSkip) || err == nil && r.Context().Value(claimedKey{name: name.String()}) != nil {
		handBackBody(original, r)
		m.next.ServeHTTP(w, original)
		return
	}
	defer handBack(original, r)
	request, body := "", r.Body
	if err == nil {
		request, body, err = m.readRequest(w, r)
	}
	if err != nil {
		m.refuse(w, r, body, err)
		return
	}
	c := newClaim(r, name, m.keep, request)
	switch earlier, err := c.begin(m.locks); {
	case err != nil:
		if errors.Is(err, guard.ErrUnsupported) { // The Guard may have no observer, and the error names the remedy.
			m.logMistake(r.Pattern, "httpguard: responses cannot be stored", err)
			err = reportedError{err}
		}
		m.refuse(w, r, body, err)
	case earlier != nil:
		earlier.replay(r.Context(), w)
		noteFinished(w, r)
	default:
		m.serveFirst(w, r, body, c)
	}
}

// serveFirst runs the handler. It stores the outcome before the client sees it, so that an
// immediate repeat is replayed and not refused.
func (m *idempotent) serveFirst(w http.ResponseWriter, r *http.Request, body io.ReadCloser, c *claim) {
	// The handler is tracked apart from the claim, whose own lock may be lost without harm to it.
	work, done, err := m.locks.Track(c.ctx)
	if err != nil {
		c.finish(nil)
		m.refuse(w, r, body, err)
		return
	}
	defer done()
	ctx, cancel := withoutHangUp(work, r.Context())
	defer cancel()
	if cause := guard.Cause(ctx); cause != nil { // The handler could only fail, and that failure would be replayed.
		c.finish(nil)
		m.refuse(w, r, body, notProcessed(cause))
		return
	}
	// A lock around the middleware is often that of the key, which would leave a fence one mark for each request.
	ctx = grants.Yield(ctx)
	ctx = context.WithValue(context.WithValue(ctx, claimedKey{name: c.name.String()}, true), claimKey{}, c)
	out := newCapture(w, r)
	inner := out.out.requestFor(context.WithValue(ctx, begunKey{}, true), r)
	out.out.setRequestBody(body)
	defer handBack(r, inner)

	returned := false
	defer func() {
		if !returned { // The handler has panicked or called runtime.Goexit.
			done()
			reportUnknown(inner, errAborted)
			c.finish(c.record(stateUnknown))
			out.out.discard(out.before)
		}
	}()
	if aborted := m.run(out, inner); aborted {
		out.out.breakOff()
	}
	unknown := out.out.unfinished()
	notes := out.out.progress.adapterNotes()
	answeredElsewhere := notes.Failed || notes.Bypassed
	free := unknown == nil && !answeredElsewhere && m.freesKey(out, c.lost.Load())
	returned = true
	done()
	switch {
	case unknown != nil:
		cause := &unfinishedError{unknown}
		reportUnknown(inner, cause)
		c.finish(c.record(stateUnknown))
		m.retract(&out.out, r, body, out.before, cause)
		return
	case answeredElsewhere:
		// The client gets another response than the one that could be stored, and knows the outcome from that. So it
		// becomes unknown only if a repeat comes, which finds the record running and its lock free.
		c.finish(c.record(stateRunning))
	case free:
		c.finish(nil)
	default:
		c.finish(c.completed(out.response()))
	}
	out.send()
	noteFinished(w, r)
}

// withoutHangUp returns a context that ends with work, at the deadline of the request, and when a
// Guard cancels the request.
func withoutHangUp(work, request context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := endingFor(work, request, fromGuard)
	if deadline, ok := request.Deadline(); ok {
		limited, stop := context.WithDeadline(ctx, deadline)
		return limited, func() { stop(); cancel() }
	}
	return ctx, cancel
}

// endingFor returns a child of parent that also ends with other, if counts accepts that one's cause.
func endingFor(parent, other context.Context, counts func(cause error) bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	follow := func() {
		if cause := context.Cause(other); cause != nil && counts(cause) {
			cancel(cause)
		}
	}
	follow()
	stop := context.AfterFunc(other, follow)
	return ctx, func() { stop(); cancel(nil) }
}
