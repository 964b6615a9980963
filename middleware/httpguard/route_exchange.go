package httpguard

import (
	"context"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// exchange is one run of a handler under [New], whose response is held back until its outcome is known.
type exchange struct {
	route   *route
	request *http.Request
	inner   *http.Request // The handler has got this one, whose context leads to the lock.
	body    io.ReadCloser // It replaces that of the request, which may have been read ahead.
	before  http.Header   // It is the header as the handler found it.
	out     writer

	ran, aborted bool
	unfinished   bool // The handler may have been cut short.
	reported     bool // Its outcome has been reported as unknown.
}

func (m *route) newExchange(w http.ResponseWriter, r *http.Request, body io.ReadCloser) *exchange {
	x := &exchange{route: m, request: r, body: body, before: maps.Clone(w.Header())}
	x.out.wrap(w, r, underNew)
	return x
}

// asHandler returns the context with which the lock is requested. It lets the handler outlast its client, unless the
// handler streams.
func (x *exchange) asHandler(ctx context.Context) context.Context {
	return &scope.Handler{Context: ctx, KeepsDeadline: true, IsStream: asksForEvents(x.request), Streaming: x.out.progress.watchForStream()}
}

// asksForEvents reports whether r is that of an EventSource, whose handler may not flush before its first event.
func asksForEvents(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/event-stream")
}

// run calls the handler, and returns an error if that has left its response unfinished.
func (x *exchange) run(ctx context.Context) error {
	x.ran = true
	x.inner = x.out.requestFor(context.WithValue(ctx, begunKey{}, true), x.request)
	x.out.setRequestBody(x.body)
	defer handBack(x.request, x.inner)
	returned := false
	defer func() {
		switch {
		case returned:
		case cancelledByGuard(ctx):
			x.out.discard(x.before)
		default: // Whoever recovers from the panic finds what the handler has written.
			x.out.buffer.end()
		}
	}()
	x.aborted = x.route.run(x.out.expose(), x.inner)
	returned = true
	cause := x.out.unfinished()
	x.unfinished = cause != nil
	if x.unfinished {
		x.reportIfReplaced(&unfinishedError{cause}) // The lock's span ends with the release.
		return cause                                // With an unfinishedError, work around the route would take a deadline for a lost lock.
	}
	if x.aborted || x.out.progress.adapterNotes().Delegated || saysUnfinished(x.out.buffer.status) {
		scope.NoteGaveUp(ctx)
	}
	return nil
}

// saysUnfinished reports whether status is one with which handlers answer a request whose context has ended.
func saysUnfinished(status int) bool {
	return status == http.StatusRequestTimeout || status == statusClientGone || status >= http.StatusInternalServerError
}

// answer sends or retracts the response of a handler that has run. err is what the lock has made of run's error.
func (x *exchange) answer(err error) {
	if x.unfinished {
		err = &unfinishedError{err}
	}
	switch out := &x.out; {
	case x.aborted:
		out.breakOff()
	case err == nil:
		out.buffer.end()
		noteFinished(out.buffer.original, x.request)
	case out.buffer.delivery == hijacked, out.buffer.status >= http.StatusInternalServerError: // Such a status promises nothing.
		out.buffer.end()
	default:
		x.reportIfReplaced(err)
		x.route.retract(out, x.request, x.body, x.before, err)
	}
}

// reportIfReplaced reports an unknown outcome if err will replace the handler's response with a 500. It does that once.
func (x *exchange) reportIfReplaced(err error) {
	staysOrBreaksOff := x.aborted || x.out.begun() || x.out.buffer.status >= http.StatusInternalServerError
	if x.reported || staysOrBreaksOff || clientLeft(x.request, err) {
		return
	}
	x.reported = true
	reportUnknown(x.inner, err)
}
