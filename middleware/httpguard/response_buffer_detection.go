package httpguard

import (
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// This file keeps the detection of a Content-Type working. httptest.ResponseRecorder and the compression of
// gorilla/handlers detect one only if a response begins with Write, so the middlewares must not add a WriteHeader.

// needsDetection reports whether a response with this header has no type of its own.
func needsDetection(h http.Header) bool { return h.Get("Content-Type") == "" }

// mustOmitStatus reports whether the 200 of a handler that did not call WriteHeader has to be left to the first Write to w.
func mustOmitStatus(w http.ResponseWriter) bool {
	ofAdapter := httpadapter.NotesOf(w) != nil // An adapter begins its framework's response in WriteHeader.
	return !ofAdapter && needsDetection(w.Header())
}
