package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/undo"
)

// This file connects the engine to package undo, which releases leases in the background. Whoever adds a
// release holds Guard.mu, and is counted in core.busy. The Queue gets functions in place of an interface:
// Guard embeds core, so any exported method of core would be public API.

func (g *core) newUndoQueue() *undo.Queue {
	return undo.New(undo.Config{
		Health:       g.health,
		LateFor:      VersionTTL,
		MayGrantLate: g.store.mayGrantLate,
		Busy:         g.enterLocked, // The caller of the Queue holds Guard.mu.
		Idle:         g.leave,
		WorkIsOver:   g.workIsOver,
	})
}

// undoLocked releases l in the background, and since is when that was first tried. If l has no token, it abandons the
// owner: the store then removes any lease or position that the owner has.
func (g *core) undoLocked(l Lease, since time.Time) { g.undos.Add(g.releaseOf(l, since)) }

// settleRelease takes the result of a release that was sent without package undo, and has it repeated unless it was
// answered. Guard.mu is held.
func (g *core) settleRelease(l *Lease, since time.Time, err error) {
	if released(err) {
		g.undos.Answered(l.Name, l.Until, releaseResult(l, err))
	} else {
		g.undoLocked(*l, since)
	}
}

// abandonLocked abandons the owner of r. answer is the last answer to r, or nil if r was cancelled before any.
func (g *core) abandonLocked(r Request, answer error) {
	release := g.releaseOf(Lease{Request: r}, time.Now())
	switch {
	case answer == nil:
		g.undos.Probe(release)
	case errors.Is(answer, ErrUnavailable):
		g.undos.AddFailing(release)
	default:
		g.undos.Add(release)
	}
}

// releaseOf describes the release of l. It sends l's token even beyond the TTL, since abandoning the owner
// would end a cool-down that the lease reserves. It allocates, so a call whose own release succeeds must not use it.
func (g *core) releaseOf(l Lease, since time.Time) undo.Release {
	return undo.Release{
		Name:    l.Name,
		Owner:   l.Owner,
		TTL:     l.TTL,
		Granted: l.Token != 0,
		Until:   l.Until,
		Since:   since,
		Send: func(ctx context.Context) undo.Result {
			return releaseResult(&l, g.store.Release(ctx, l.withCoolDownLeft(since)))
		},
	}
}

// releaseResult says what has become of l if its release has returned err.
func releaseResult(l *Lease, err error) undo.Result {
	switch {
	case !released(err):
		return undo.Unknown
	case err == nil, errors.Is(err, ErrLost), l.Token == 0:
		return undo.Released
	}
	return undo.Rejected
}
