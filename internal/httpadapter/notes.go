// Package httpadapter has what httpguard shares with the modules that adapt it to a framework.
//
// A released adapter has to build with every later main module, so no name here may be removed or changed.
package httpadapter

import "net/http"

// Notes are the facts about one response that an http.ResponseWriter cannot carry. Each request has its own for
// each middleware, and they belong to the goroutine of its handler.
type Notes struct {
	// CauseAtStatus is the context.Cause of the handler's context at the moment when the handler chose its status.
	// The adapter sets it, because its framework calls WriteHeader only later.
	CauseAtStatus error

	// Failed is set by the adapter if the handler has reported an error that its response does not show.
	Failed bool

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
