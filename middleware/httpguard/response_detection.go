package httpguard

import (
	"context"
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// This file keeps the detection of a Content-Type working. httptest.ResponseRecorder and the compression of
// gorilla/handlers detect one only if a response begins with Write, so the middlewares must not add a WriteHeader.

// needsDetection reports whether a response with this header has no type of its own.
func needsDetection(h http.Header) bool { return h.Get("Content-Type") == "" }

// beginImplicitly begins the 200 of a handler that did not call WriteHeader. If the type is still to be detected, it
// leaves the status to the Write with which the caller must follow. ctx is the context of the middleware.
func beginImplicitly(ctx context.Context, w http.ResponseWriter) {
	ofAdapter := httpadapter.NotesOf(w) != nil // An adapter begins its framework's response in WriteHeader.
	if ofAdapter || !needsDetection(w.Header()) {
		w.WriteHeader(http.StatusOK)
		return
	}
	noteStatusOmitted(ctx, w)
}
