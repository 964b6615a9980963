package httpguard

import (
	"context"
	"net/http"
)

// This file reads the notes of a framework's adapter, such as ginguard. Without an adapter there are none.

// causeAtStatus returns why the handler's context had ended when it chose the status that is being written, or nil.
func (w *writer) causeAtStatus() error {
	if w.notes != nil {
		return w.notes.CauseAtStatus
	}
	return context.Cause(w.ctx)
}

// onlyPlanned reports whether the handler has chosen a success while its context was alive, and has sent nothing since.
func (w *writer) onlyPlanned() bool {
	if w.notes == nil || !w.notes.Unsent {
		return false
	}
	chosenWhileAlive := w.notes.CauseAtStatus == nil
	return chosenWhileAlive && w.status < http.StatusBadRequest
}

// failed reports whether the handler has reported a failure that its response does not show.
func (w *writer) failed() bool { return w.notes != nil && w.notes.Failed }

// delegated reports whether the handler has returned an error for its framework to answer.
func (w *writer) delegated() bool { return w.notes != nil && w.notes.Delegated }

// expired reports whether the handler has passed a deadline that w.ctx does not have.
func (w *writer) expired() bool { return w.notes != nil && w.notes.Expired }

// ended reports whether the handler's context has ended.
func (w *writer) ended() bool { return ended(w.ctx) || w.expired() }

// bypassed reports whether the response has begun without w, which therefore can neither judge nor replace it.
func (w *writer) bypassed() bool { return w.notes != nil && w.notes.Bypassed }

// noteReplaced tells the adapter that what follows is not the handler's response.
func (w *writer) noteReplaced() {
	if w.notes != nil {
		w.notes.Replaced = true
	}
}
