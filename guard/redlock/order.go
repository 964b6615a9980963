package redlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// This file keeps the order of one name's requests on each node. A call returns when a majority has answered, so
// the next call's request could otherwise overtake it on the other nodes:
//
//   - An acquire waits for the earlier releases of its name, or the node would refuse it for a lease that is over.
//   - A renewal or a release waits for the earlier acquires of its owner, or it would find no lease.
//   - A Break waits for all earlier requests for its name, or it would miss a lease, or end one that is released.
//
// A request is open until it is answered or withdrawn, and held back while it waits in this way. It waits on its own
// goroutine and for a limited time, so a frozen node delays no other.

// kind is what a request does.
type kind uint8

const (
	unordered kind = iota
	acquires
	renews
	releases
	breaks
)

// progress is how far a request has come.
type progress uint8

const (
	unsent progress = iota
	sent
	answered
	withdrawn // It was taken back before it was sent.
)

// ordered is the part of a slot that has its position among the open requests of a node.
type ordered struct {
	name, owner string
	kind        kind
	deadline    time.Time // The caller of an acquire stops waiting then. It is zero if the caller has no limit.

	// The node's mutex protects these.
	progress progress
	over     chan struct{} // It is closed once the request is answered or withdrawn. It is nil until somebody waits.
}

// enter puts the tally's requests behind the open requests for their name. That has to be done for all nodes before
// any is asked, since a majority may answer before the last goroutine has started.
func (t *tally) enter(k kind, r guard.Request) {
	for i := range t.slots {
		t.slots[i].enter(k, r)
	}
}

func (s *slot) enter(k kind, r guard.Request) {
	s.name, s.owner, s.kind = r.Name, r.Owner, k
	n := s.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open[s.name] = append(n.open[s.name], s)
}

// follows reports whether s has to wait for an earlier request for its name.
func (s *slot) follows(earlier *slot) bool {
	if s.kind == breaks {
		return true
	}
	if s.kind == acquires {
		return earlier.kind == releases
	}
	return earlier.kind == acquires && earlier.owner == s.owner
}

// awaitTurn waits for the requests that s follows, and reports whether they have all ended.
func (s *slot) awaitTurn(ctx context.Context) bool {
	earlier, own := s.obstacle()
	if earlier == nil {
		return true
	}
	patience := s.patience(ctx)
	if patience <= 0 {
		return false
	}
	late := timers.After(patience)
	for ; earlier != nil; earlier, own = s.obstacle() {
		select {
		case <-earlier:
		case <-own:
		case <-late:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// onlyHeldBackRemain reports whether all requests without an answer are still waiting for their turn.
func (t *tally) onlyHeldBackRemain() bool {
	return t.countIf(pending, (*slot).isHeldBack) == t.count(pending)
}

// isHeldBack reports whether s is unsent, and follows a request that is still open.
func (s *slot) isHeldBack() bool {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	return s.isHeldBackLocked()
}

func (s *slot) isHeldBackLocked() bool {
	return s.progress == unsent && slices.ContainsFunc(s.earlierLocked(), s.follows)
}

// obstacle returns the channels that are closed at the end of a request that s follows, and of s itself.
// Both are nil if s has nothing to wait for.
func (s *slot) obstacle() (earlier, own <-chan struct{}) {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	before := s.earlierLocked()
	i := slices.IndexFunc(before, s.follows)
	if i < 0 {
		return nil, nil
	}
	if s.kind == acquires { // Nothing else is ever withdrawn.
		own = s.overLocked()
	}
	return before[i].overLocked(), own
}

// earlierLocked returns the open requests that stand before s. There are none once s has ended.
func (s *slot) earlierLocked() []*slot {
	open := s.node.open[s.name]
	return open[:max(0, slices.Index(open, s))]
}

func (s *slot) overLocked() <-chan struct{} {
	if s.over == nil {
		s.over = make(chan struct{})
	}
	return s.over
}

// patience returns how long s waits for its turn.
//
// An acquire waits for at most a quarter of the time that its deadline leaves after one round trip. If waiting made it
// time out, the release that undoes it would hold back the next acquire in the same way, and so on.
func (s *slot) patience(ctx context.Context) time.Duration {
	n := s.node
	if n.isSilent() {
		return 0
	}
	if s.kind != acquires {
		patience, _ := n.patience()
		return patience
	}
	deadline, _ := ctx.Deadline() // Every request to a node has one.
	if !s.deadline.IsZero() && s.deadline.Before(deadline) {
		deadline = s.deadline
	}
	spare := time.Until(deadline) - n.roundTrip()
	return min(n.worthWaiting(), spare/4)
}

// acquire asks the node for a lease when it is the turn of s, unless the request is withdrawn by then.
func (s *slot) acquire(ctx context.Context, r guard.Request) answer {
	s.awaitTurn(ctx)
	if !s.markSent() {
		return answer{err: &guard.LostError{Name: r.Name, Reason: guard.LostGone}}
	}
	l, err := s.node.acquire(ctx, r)
	if held, ok := errors.AsType[*guard.HeldError](err); ok {
		l.Token = held.Token
	}
	return leaseAnswer(&l, err)
}

// acquireAlone asks the node outside of a tally's goroutines, and counts the answer.
func (s *slot) acquireAlone(ctx context.Context, r guard.Request) {
	s.enter(acquires, r)
	s.finish(s.acquire(ctx, r))
	s.classify()
}

// renew extends l on the node when it is the turn of s.
func (s *slot) renew(ctx context.Context, l guard.Lease) answer {
	s.awaitTurn(ctx)
	overtakes := s.overtakesRelease()
	renewed, err := s.node.renew(ctx, l)
	if overtakes {
		err = goneIfTaken(err)
	}
	return leaseAnswer(&renewed, err)
}

// release ends l on the node. The caller has waited for its turn.
func (s *slot) release(ctx context.Context, l guard.Lease) error {
	overtakes := s.overtakesRelease()
	err := s.node.release(ctx, l)
	if overtakes {
		return goneIfTaken(err)
	}
	return err
}

// errHeldBack is the answer in place of a node that has not been asked for the lease yet.
var errHeldBack = fmt.Errorf("%w: the lease is still waiting for an earlier release", guard.ErrUnavailable)

// saveAsHolder stores v on n if l stands there. It fails at once if the acquire of l is still held back on n.
// The caller then repairs n, which takes fewer round trips than waiting for the earlier release and the acquire.
func (n *node) saveAsHolder(ctx context.Context, l guard.Lease, v guard.Saved) answer {
	n.mu.Lock()
	open := n.open[l.Name]
	heldBack := slices.ContainsFunc(open, func(s *slot) bool { return s.owner == l.Owner && s.kind == acquires && s.isHeldBackLocked() })
	overtakes := n.owesReleaseLocked(l.Name, l.Owner, open)
	n.mu.Unlock()
	if heldBack {
		return answer{err: errHeldBack}
	}
	a := n.save(ctx, l, v)
	if overtakes {
		a.err = goneIfTaken(a.err)
	}
	return a
}

func (s *slot) overtakesRelease() bool {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	return s.node.owesReleaseLocked(s.name, s.owner, s.earlierLocked())
}

// owesReleaseLocked reports whether another owner's release is among the open requests, or a release of the name has
// failed and will be repeated. The node may then have a lease that is over, so it cannot tell whether the name is taken.
func (n *node) owesReleaseLocked(name, owner string, open []*slot) bool {
	isRelease := func(s *slot) bool { return s.kind == releases && s.owner != owner }
	return n.dirtyNames[name] > 0 || slices.ContainsFunc(open, isRelease)
}

func goneIfTaken(err error) error {
	if lost, ok := errors.AsType[*guard.LostError](err); ok && lost.Reason == guard.LostTaken {
		return &guard.LostError{Name: lost.Name, Token: lost.Token, Reason: guard.LostGone}
	}
	return err
}

// markSent reports whether the request may be sent. From then on it cannot be withdrawn.
func (s *slot) markSent() bool {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	if s.progress == withdrawn {
		return false
	}
	s.progress = sent
	return true
}

// withdraw takes the request back if it is unsent, and returns its progress. Anybody may read the answer of a
// request that is answered.
func (s *slot) withdraw() progress {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	if s.progress == unsent {
		s.leaveLocked(withdrawn)
	}
	return s.progress
}

// finish stores the answer, and lets the requests that follow s go.
func (s *slot) finish(a answer) {
	s.answer = a
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	if s.progress != withdrawn {
		s.leaveLocked(answered)
	}
}

func (s *slot) leaveLocked(final progress) {
	s.progress = final
	if s.kind == unordered {
		return
	}
	if s.over != nil {
		close(s.over)
	}
	others := slices.DeleteFunc(s.node.open[s.name], func(other *slot) bool { return other == s })
	if len(others) == 0 {
		delete(s.node.open, s.name)
	} else {
		s.node.open[s.name] = others
	}
}
