// Package httpadapter has what httpguard shares with the modules that adapt it to a framework.
//
// A released adapter has to build with every later main module, so no name here may be removed or changed.
package httpadapter

import (
	"net/http"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// BegunKey is the context key under which httpguard keeps whether the work of a request has begun. An adapter
// copies its value to the middlewares outside, which answer for the handler's errors.
type BegunKey struct{ scope.Key }

// Notes are the facts about one response that an http.ResponseWriter cannot carry. Each request has its own for
// each middleware, and they belong to the goroutine of its handler.
type Notes struct {
	// CauseAtStatus is the context.Cause of the handler's context at the moment when the handler chose its status.
	// The adapter sets it, because its framework calls WriteHeader only later.
	CauseAtStatus error

	// Unsent is set by the adapter if the handler has returned without beginning its response. It may have chosen a status.
	Unsent bool

	// Failed is set by the adapter if the handler has reported a failure that its response does not show.
	Failed bool

	// Revoked is set by the adapter if a failure was reported when the status could no longer be changed.
	Revoked bool

	// Delegated is set by the adapter if the handler has returned an error, which its framework will answer. Unlike
	// silence, that is an answer, even if the response has not begun.
	Delegated bool

	// Expired is set by the adapter if a deadline has passed that a middleware inside had given the handler.
	Expired bool

	// Bypassed is set by the adapter if the response has begun on a path that avoids httpguard's writer.
	Bypassed bool

	// Replaced is set by httpguard before it answers in place of a handler that has run.
	Replaced bool
}

// Writer is the ResponseWriter that an adapter passes to httpguard.
type Writer interface {
	http.ResponseWriter
	AdapterNotes() *Notes
}

// NotesOf returns nil unless w itself is a [Writer]. The notes of a writer that w wraps are another middleware's.
func NotesOf(w http.ResponseWriter) *Notes {
	if adapted, ok := w.(Writer); ok {
		return adapted.AdapterNotes()
	}
	return nil
}
