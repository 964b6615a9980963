package adapter

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// noteOutcome tells httpguard what the response does not show of the handlers that have just returned.
func (x *exchange) noteOutcome() {
	x.notes.Bypassed = *x.outer.Committed && !x.client.begun()
	x.notes.Expired = errors.Is(x.echo.Request().Context().Err(), context.DeadlineExceeded)
	if x.err != nil {
		x.noteError()
	}
	// A Response ignores a second status, but c.JSON of echo 4 leaves it in the field.
	if x.begun() && *x.inner.Status >= http.StatusBadRequest {
		x.notes.Revoked = true
	}
	// In echo 4, and in echo 5 before 5.4.7, a Response takes a 1xx for the final status, and the real one becomes 200.
	if *x.inner.Committed && informational(*x.inner.Status) {
		x.notes.Failed = true
	}
}

// noteError tells httpguard about the error that the handlers have returned. Only Idempotent answers it here,
// because it stores nothing but what is written inside it.
func (x *exchange) noteError() {
	if x.kind == Idempotent && !x.begun() && !cancelledByGuard(x.ctx) {
		x.echo.Error(x.err)
		x.answered = x.begun()
	}
	x.notes.Delegated = !x.begun()
	// c.JSON(204, nil) returns this error, and its response is whole.
	onlyBodyRefused := x.err == http.ErrBodyNotAllowed //nolint:errorlint // An error that wraps it may report a failure too.
	x.notes.Failed = !x.answered && !onlyBodyRefused && x.handler.status < http.StatusBadRequest
	x.notes.Revoked = x.notes.Failed && x.begun()
}

// begun reports whether the handlers have begun a response.
func (x *exchange) begun() bool {
	return *x.inner.Committed || x.handler.status != 0 || x.notes.Bypassed
}

// cancelledByGuard reports whether ctx has ended because of a shutdown or a lost lock. httpguard then answers that
// the outcome is unknown, which the error handler could not say.
func cancelledByGuard(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return errors.Is(cause, guard.ErrLost) || errors.Is(cause, guard.ErrClosed)
}

// noteCut records that httpguard is breaking the response off with a panic. That panic is not the handlers' own.
func (x *exchange) noteCut() { x.outermost.cut = errors.Join(x.err, http.ErrAbortHandler) }

// absorbAbort ends the panic p if it can break the response off without the server's help. echo's logger would not
// log a request that ends in a panic.
func (x *exchange) absorbAbort(p any) {
	if p == nil { // The goroutine is exiting.
		return
	}
	if p != http.ErrAbortHandler || !httpadapter.Abort(x.client.outside) { //nolint:errorlint // net/http compares it in the same way.
		panic(p)
	}
	// Not every listener's connections obey a deadline. HTTP/2 cannot be hijacked, but its server keeps the deadline itself.
	if conn, _, err := http.NewResponseController(x.client.outside).Hijack(); err == nil {
		_ = conn.Close()
	}
	x.closeResponse()
}
