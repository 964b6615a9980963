package httpguard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file tells the operator what a 500 keeps from the client.

// reportedError is an error that the operator knows of already, so [Error] does not log it.
type reportedError struct{ error }

func (e reportedError) Unwrap() error { return e.error }

// reportProblem reports the error that Error answers with p, if that is a 500.
func reportProblem(r *http.Request, p problem, err error) {
	_, isKnown := errors.AsType[reportedError](err)
	switch {
	case isKnown, p.Status != http.StatusInternalServerError:
	case p.saysUnknown():
		reportUnknown(r, err)
	default:
		slog.ErrorContext(r.Context(), "httpguard: a request has failed", "route", routeOf(r), "code", p.Code, "error", err)
	}
}

// saysUnknown reports whether p tells the client that the outcome of its request is unknown.
func (p problem) saysUnknown() bool {
	return p.Status == http.StatusInternalServerError && (p.Code == "lost" || p.Code == "fence_stale")
}

// reportUnknown reports that the outcome of r, a handler's request, is unknown. It reports that for the lock of the
// Idempotency-Key if there is one, and otherwise for the innermost lock. Without any lock it can only log.
func reportUnknown(r *http.Request, cause error) {
	ctx, route := r.Context(), routeOf(r)
	cause = withLoss(ctx, cause)
	if c := claimAround(r); c != nil {
		c.reportUnknown(route, cause)
		return
	}
	if lock := scope.ReporterOf(ctx); lock != nil {
		lock.ReportUnknown(scope.UnknownOutcome{Route: route, Cause: cause})
		return
	}
	slog.WarnContext(ctx, "outcome of a request is unknown", "route", route, "error", cause)
}

// withLoss adds the loss of a lock that has interrupted ctx to err. Handlers and drivers often report only the cancellation.
func withLoss(ctx context.Context, err error) error {
	loss, wasLost := errors.AsType[*guard.LostError](guard.Cause(ctx))
	if !wasLost || errors.Is(err, loss) {
		return err
	}
	return fmt.Errorf("%w: %w", err, loss)
}

func routeOf(r *http.Request) string {
	_, route := labelled(r)
	return route.String()
}
