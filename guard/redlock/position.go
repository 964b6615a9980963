package redlock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
)

// position is the entry of one owner in the queues of all nodes.
type position struct {
	quorum  *quorum
	request guard.Request // It has the owner that the nodes know.
	wake    chan struct{}

	mu       sync.Mutex
	notified []*node // These have notified the waiter since its last round began.
	granted  []*node // These have granted the lease to this owner.
	ended    bool
}

// attempt is one round of a position. It never changes, since its requests can outlast the round.
type attempt struct {
	*position
	arrived time.Time // The nodes sort the waiter by this time.
}

// attemptFor prepares the next round of a waiter, and gives it a position if it has none.
func (q *quorum) attemptFor(r guard.Request) *attempt {
	clock := q.clock()
	q.history.mu.Lock()
	defer q.history.mu.Unlock()
	at := q.history.pastLocked(r)
	if at.position == nil {
		r.Owner = ownerOf(r.Owner, at.undone)
		at.position = &position{quorum: q, request: r, wake: ticket.NewWake()}
	}
	at.position.forgetNotifications()
	behindLastOwner := time.Duration(at.undone) * time.Microsecond
	return &attempt{position: at.position, arrived: at.arrival.by(clock).Add(behindLastOwner)}
}

// acquire asks one node. The answer counts for the position even if the round is over by then, so no round
// has to wait for a slow minority.
func (a *attempt) acquire(ctx context.Context, s *slot, r guard.Request) answer {
	n := s.node
	t := ticket.Ticket{Kind: ticket.Queue, Arrived: a.arrived, Notify: func() { a.notify(n) }}
	got := s.acquire(ticket.With(ctx, t), r)
	held, refused := errors.AsType[*guard.HeldError](got.err)
	queueIsClosed := refused && held.Wake == nil && held.Value == ""
	if queueIsClosed {
		a.quorum.pollFor(r.Name)
	}
	a.mu.Lock()
	if got.err == nil && !slices.Contains(a.granted, n) {
		a.granted = append(a.granted, n)
	}
	ended := a.ended
	a.mu.Unlock()
	switch {
	case ended:
		n.notifier.StopNotifying(r.Owner)
	case got.err == nil, queueIsClosed:
		a.wakeUp()
	}
	return got
}

func (p *position) grants() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.granted)
}

// notify counts a node on which the waiter's turn has come, or its entry is due to be refreshed.
func (p *position) notify(n *node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.notified, n) {
		p.notified = append(p.notified, n)
	}
	if len(p.notified) >= p.quorum.need {
		p.wakeUp()
	}
}

func (p *position) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// forgetNotifications drops those that the next round serves.
func (p *position) forgetNotifications() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.notified = nil
	select {
	case <-p.wake:
	default:
	}
}

// end stops the notifications.
func (p *position) end() {
	p.mu.Lock()
	p.ended = true
	p.mu.Unlock()
	ticket.DropWake(p.wake)
	for _, n := range p.quorum.nodes {
		n.notifier.StopNotifying(p.request.Owner)
	}
}

// leave releases the entries and grants of a retired owner in the background.
func (p *position) leave() {
	p.end()
	p.quorum.takeRound(p.request).undo()
}

// position returns the position of a waiter, or nil.
func (h *history) position(owner string) *position {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at, _ := h.byOwner.Get(owner); at != nil {
		return at.position
	}
	return nil
}

// takePosition removes and returns the position of a waiter, or nil.
func (h *history) takePosition(owner string) (p *position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at, _ := h.byOwner.Get(owner); at != nil {
		p, at.position = at.position, nil
	}
	return p
}

// retirePosition is takePosition for a waiter whose next round needs a new owner.
func (h *history) retirePosition(owner string) (p *position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at, _ := h.byOwner.Get(owner); at != nil && at.position != nil {
		p, at.position = at.position, nil
		at.undone++
	}
	return p
}
