package redisstore

import (
	"context"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
)

// This file is how a request enters the queue: by the server's order, or with the ticket of a Redlock.

// ticketSupport keeps the name of the embedded field unexported.
type ticketSupport = ticket.Support

// entry has what acquire_or_queue.lua needs to give a request a position.
type entry struct {
	waiter  *waiter // It is nil if the owner does not wait.
	channel string  // It is empty if the request takes no position.
	ticket  string
}

// entryFor subscribes and registers the waiter if r is to queue. w is nil unless the owner is registered already.
func (ws *wakes) entryFor(ctx context.Context, r guard.Request, w *waiter) entry {
	t := ticket.From(ctx)
	e := entry{waiter: w, ticket: ticketArgument(t, w)}
	if !r.Queue && t.Kind != ticket.Queue {
		return e
	}
	sub := ws.subscribe(r.Name)
	if sub == nil && t.Kind == ticket.Queue {
		// The other nodes can notify the waiter, so it takes its position here with a channel that nobody hears.
		sub = &subscription{name: ws.channel(""), closed: true}
	}
	if sub == nil {
		return e
	}
	e.channel = sub.name
	if w == nil {
		e.waiter = ws.expect(r.Owner, sub, t.Notify)
	}
	return e
}

// rankOffset makes the rank of a Redlock's waiter negative until the year 2255, which tells it from the tickets
// that a server chooses. Lua's numbers hold the result exactly.
const rankOffset = 1 << 53

// ticketArgument returns the argument "ticket" of acquire_or_queue.lua.
func ticketArgument(t ticket.Ticket, w *waiter) string {
	switch {
	case t.Kind == ticket.Queue:
		return strconv.FormatInt(t.Arrived.UnixMicro()-rankOffset, 10)
	case t.Kind == ticket.Poll:
		return "poll"
	case t.Kind == ticket.Repair:
		return "repair"
	case w != nil && w.notify == nil:
		return w.ticket
	}
	return ""
}

// CanNotify implements [ticket.Notifier].
func (ws *wakes) CanNotify() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, s := range ws.subs {
		if time.Since(s.denied) < deniedFor {
			return false
		}
	}
	return time.Since(ws.publishDenied) >= deniedFor
}

// StopNotifying implements [ticket.Notifier].
func (ws *wakes) StopNotifying(owner string) { ws.drop(owner) }

// denyPublishing records that the releases of this process notify nobody.
func (ws *wakes) denyPublishing() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.publishDenied = time.Now()
}
