package httpguard

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// This file gathers the facts about a handler from its context, from a framework's adapter and from the middlewares
// inside. It writes no response, and does not decide what the facts mean.

// progress follows one run of a handler.
type progress struct {
	ctx      context.Context    // It is the handler's.
	notes    *httpadapter.Notes // They are nil unless the original writer is that of an adapter, such as ginguard.
	evidence evidence
	revoked  bool // A status of 400 or above has followed the first one.

	isStream  bool          // The handler streams to its client; see noteStream.
	streaming chan struct{} // It is closed when isStream is set, and nil unless a lock watches for that.

	// The middlewares inside set these, perhaps from another goroutine.
	finishedInside atomic.Bool // One has seen the handler finish; see noteFinished.
	statusOmitted  atomic.Bool // One has left out its WriteHeader; see mustOmitStatus.
}

func (p *progress) follow(ctx context.Context)        { p.ctx = ctx }
func (p *progress) useNotes(notes *httpadapter.Notes) { p.notes = notes }
func (p *progress) noteRevoked()                      { p.revoked = true }
func (p *progress) noteFinishedInside()               { p.finishedInside.Store(true) }
func (p *progress) noteStatusOmitted()                { p.statusOmitted.Store(true) }

// watchForStream returns a channel that noteStream closes. It must be called before the handler runs.
func (p *progress) watchForStream() <-chan struct{} {
	p.streaming = make(chan struct{})
	return p.streaming
}

// noteStream records that the handler has flushed, has hijacked the connection, or writes to a client that has left.
// Such a handler may have no end but that of its context.
func (p *progress) noteStream() {
	if !p.isStream && p.streaming != nil {
		close(p.streaming)
	}
	p.isStream = true
}

// noteExplicitStatus records that WriteHeader has set the status.
func (p *progress) noteExplicitStatus() {
	p.evidence = statusPlain
	if fromGuard(p.causeAtStatus()) {
		p.evidence = statusConfirmed
	}
}

// causeAtStatus returns why the context had ended when the handler chose the status that is being written, or nil.
func (p *progress) causeAtStatus() error {
	if p.notes != nil { // A framework calls WriteHeader only later.
		return p.notes.CauseAtStatus
	}
	return context.Cause(p.ctx)
}

// noteImplicitStatus records that Write or Flush has set the status.
func (p *progress) noteImplicitStatus() {
	standsForWriteHeader := p.statusOmitted.Load()
	switch {
	case standsForWriteHeader && cancelledByGuard(p.ctx):
		p.evidence = statusConfirmed
	case !standsForWriteHeader && !ended(p.ctx):
		p.evidence = statusProvisional
	default:
		p.evidence = statusPlain
	}
}

// noteReplaced tells the adapter that what follows is not the handler's response.
func (p *progress) noteReplaced() {
	if p.notes != nil {
		p.notes.Replaced = true
	}
}

// adapterNotes returns what the adapter has noted so far, which is nothing if there is no adapter.
func (p *progress) adapterNotes() httpadapter.Notes {
	if p.notes == nil {
		return httpadapter.Notes{}
	}
	return *p.notes
}

// facts describes a handler that has just returned, and its response in b.
func (p *progress) facts(b *buffer) responseFacts {
	notes := p.adapterNotes()
	extent := bodyOpen
	if !notes.Bypassed { // The buffer has not seen the body of such a response.
		extent = b.extent()
	}
	choseSuccessWhileAlive := notes.CauseAtStatus == nil && b.status < http.StatusBadRequest

	// The context may end at any moment. In this order, a context that has ended always comes with its cause.
	state := p.contextState()
	cause := guard.Cause(p.ctx)
	if cause == nil && notes.Expired {
		cause = context.DeadlineExceeded
	}

	return responseFacts{
		status:         b.status,
		evidence:       p.evidence,
		size:           b.size,
		extent:         extent,
		delivery:       b.delivery,
		holding:        b.isHolding(),
		isStream:       p.isStream,
		revoked:        p.revoked || notes.Revoked,
		context:        state,
		cause:          cause,
		finishedInside: p.finishedInside.Load(),
		bypassed:       notes.Bypassed,
		delegated:      notes.Delegated,
		failed:         notes.Failed,
		onlyPlanned:    notes.Unsent && choseSuccessWhileAlive,
	}
}

func (p *progress) contextState() contextState {
	hasEnded := p.hasEnded() // If this came second, a cancellation in between would pass for another kind of end.
	switch {
	case cancelledByGuard(p.ctx):
		return endedByGuard
	case hasEnded:
		return endedOtherwise
	}
	return alive
}

// hasEnded also counts a deadline that a framework's middleware inside has given the handler.
func (p *progress) hasEnded() bool { return ended(p.ctx) || p.adapterNotes().Expired }

// ended reports whether ctx has ended. Like guard.Cause, it does not wait for the timer of a deadline.
func ended(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	isOverdue := limited && !time.Now().Before(deadline)
	return isOverdue || ctx.Err() != nil
}

// cancelledByGuard reports whether ctx has ended because of a shutdown or a lost lock.
func cancelledByGuard(ctx context.Context) bool { return fromGuard(context.Cause(ctx)) }

func fromGuard(cause error) bool {
	return errors.Is(cause, guard.ErrLost) || errors.Is(cause, guard.ErrClosed)
}
