package httpguard

import (
	"context"
	"io"
	"maps"
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// exchange is one run of a handler under [New], whose response is held back until its outcome is known.
type exchange struct {
	route   *route
	request *http.Request
	body    io.ReadCloser // It replaces that of the request, which may have been read ahead.
	before  http.Header   // It is the header as the handler found it.
	out     writer

	ran, aborted, shielded bool
	unfinished             *unfinishedError
}

func (m *route) newExchange(w http.ResponseWriter, r *http.Request, body io.ReadCloser) *exchange {
	_, read := body.(*buffered)
	return &exchange{
		route: m, request: r, body: body, before: maps.Clone(w.Header()),
		out: writer{ResponseWriter: w, head: r.Method == http.MethodHead, read: read, notes: httpadapter.NotesOf(w)},
	}
}

// run calls the handler, and returns an error if that has left its response unfinished.
func (x *exchange) run(ctx context.Context) error {
	x.ran, x.out.ctx = true, ctx
	inner := x.out.requestFor(context.WithValue(ctx, begunKey{}, true), x.request)
	inner.Body = x.body
	defer handBack(x.request, inner)
	returned := false
	defer func() {
		switch {
		case returned:
		case cancelledByGuard(ctx):
			x.out.discard(x.before)
		default: // Whoever recovers from the panic finds what the handler has written.
			x.out.end()
		}
	}()
	x.aborted = x.route.run(x.out.expose(), inner)
	returned = true
	x.unfinished, x.shielded = x.out.unfinished(), x.out.wasShielded()
	if x.unfinished != nil {
		return x.unfinished.cause // Work around the route must not take a deadline for a lost lock.
	}
	if x.aborted || x.out.delegated() || saysUnfinished(x.out.status) {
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
	if x.unfinished != nil {
		err = &unfinishedError{err}
	}
	switch out := &x.out; {
	case x.aborted:
		out.breakOff()
	case err == nil:
		out.end()
		noteFinished(out.ResponseWriter, x.request, x.shielded)
	case out.hijacked, out.status >= http.StatusInternalServerError: // Such a status promises nothing.
		out.end()
	default:
		x.route.retract(out, x.request, x.body, x.before, err)
	}
}
