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

// beginImplicitly stands for the 200 of a handler that began with Write. The caller must write a part of the body
// next. ctx is the context of the middleware.
func beginImplicitly(ctx context.Context, w http.ResponseWriter) {
	ofAdapter := httpadapter.NotesOf(w) != nil // It repeats the handler's calls to its framework from WriteHeader.
	if ofAdapter || !needsDetection(w.Header()) {
		w.WriteHeader(http.StatusOK)
		return
	}
	noteStatusOmitted(ctx, w)
}
