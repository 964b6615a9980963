package httpguard

import (
	"context"
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// This file lets a middleware tell those around it what they cannot see in the response that it passes on.

// writerKey leads to the writer of the nearest middleware around a handler.
type writerKey struct{ scope.Key }

// enclosing returns the writer of the nearest middleware around ctx if w leads to it, and otherwise nil. A sub-request
// has the same context, but another response.
func enclosing(ctx context.Context, w http.ResponseWriter) *writer {
	outer, nested := ctx.Value(writerKey{}).(*writer)
	if !nested || !httpadapter.SameResponse(w.Header(), outer.shared) {
		return nil
	}
	return outer
}

// noteFinished tells the middlewares outside that the response in w is that of a handler which has finished.
// They cannot see that if the Guard has cancelled the request since, for example during the release.
func noteFinished(w http.ResponseWriter, r *http.Request) {
	if !cancelledByGuard(r.Context()) {
		return
	}
	if outer, ok := unwrapTo[interface{ markFinished() }](w); ok {
		outer.markFinished()
	}
	if outer := enclosing(r.Context(), w); outer != nil {
		outer.markFinished()
	}
}

func (w *writer) markFinished()  { w.progress.noteFinishedInside() }
func (c *capture) markFinished() { c.out.markFinished() }

// noteStatusOmitted tells the middlewares outside that the next Write to w stands for a WriteHeader too. They would
// otherwise distrust its implicit 200, and replace a finished response if a deadline passes during the release.
func noteStatusOmitted(ctx context.Context, w http.ResponseWriter) {
	for outer := enclosing(ctx, w); outer != nil; outer = enclosing(outer.progress.ctx, w) {
		outer.progress.noteStatusOmitted()
	}
}

func (w *writer) announceOmittedStatus() { noteStatusOmitted(w.progress.ctx, w.buffer.original) }
