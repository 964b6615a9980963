package compat_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

func oneHolder(t *testing.T, p *pair) {
	first := p.a.enter(do)
	assert.Positive(t, first.Token)
	require.False(t, p.b.call(try).Entered, "two holders")
	p.leave(first)

	second := p.b.enter(do)
	assert.Greater(t, second.Token, first.Token)
	require.False(t, p.a.call(try).Entered, "two holders")
	p.leave(second)
}

// contention has several callers in each replica compete, so the lock is also passed on inside
// a process.
func contention(req protocol.Request) func(*testing.T, *pair) {
	const callers, turns = 3, 80 // Each replica has more turns than one grant has tokens.
	return func(t *testing.T, p *pair) {
		for range callers {
			p.a.start(req)
			p.b.start(req)
		}
		started := map[*replica]int{p.a: callers, p.b: callers}
		other := map[*replica]*replica{p.a: p.b, p.b: p.a}
		var token int64
		for range 2 * turns {
			holder := p.next()
			r := p.calls[holder.ID]
			// The round trip also gives a second holder the time to report.
			require.False(t, other[r].call(try).Entered, "two holders")
			require.Empty(t, p.unread, "two holders")
			require.Greater(t, holder.Token, token)
			token = holder.Token
			p.leave(holder)
			if started[r] < turns {
				started[r]++
				r.start(req)
			}
		}
	}
}

// nobodyStarves has b wait while a always has further callers. The wait is counted in turns of a,
// so the speed of the machine does not matter, with one exception: a store may skip a waiter that
// does not claim its turn in time. A round with such a slow handover proves nothing.
func nobodyStarves(req protocol.Request, turnsPerGrant int) func(*testing.T, *pair) {
	const slowHandover = 250 * time.Millisecond // Redis and PostgreSQL allow 300 ms.
	round := func(t *testing.T, p *pair) (conclusive bool) {
		holder := p.a.enter(req)
		p.a.start(req)
		waiter := p.b.start(req)
		p.a.awaitQueued(p.b)
		for turns, slow := 0, false; holder.ID != waiter && !slow; turns++ {
			// The second caller of a may have joined the queue before b.
			require.Less(t, turns, 2*turnsPerGrant, "%s starves", p.b.label)
			p.a.start(req)
			start := time.Now()
			p.leave(holder)
			next := p.next()
			require.Greater(t, next.Token, holder.Token)
			holder, slow = next, time.Since(start) > slowHandover
		}
		p.name = append(p.name, "again") // The calls of this round stay blocked on the old name.
		return holder.ID == waiter
	}
	return func(t *testing.T, p *pair) {
		for rounds := 1; !round(t, p); rounds++ {
			require.Less(t, rounds, 5, "%s never claims its turn", p.b.label)
		}
	}
}

func keptLock(t *testing.T, p *pair) {
	for range 10 { // A process keeps a lock from its third call in a row.
		p.leave(p.a.enter(doKeep))
	}
	last := p.a.enter(doKeep)
	require.False(t, p.b.call(try).Entered, "two holders")
	p.leave(last)
	assert.Greater(t, p.b.enter(do).Token, last.Token)
	assert.False(t, p.a.call(protocol.Request{Op: protocol.Try, Keep: true}).Entered, "two holders")
}

func semaphore(t *testing.T, p *pair) {
	permit := protocol.Request{Op: protocol.Try, AtMost: 2}
	first := p.a.enter(permit)
	p.b.enter(permit)
	require.False(t, p.b.call(permit).Entered, "three holders of two permits")
	p.leave(first)
	p.b.enter(permit)
}

func sharedLock(t *testing.T, p *pair) {
	read := protocol.Request{Op: protocol.Try, Shared: true}
	reader := p.a.enter(read)
	p.leave(p.b.enter(read))
	require.False(t, p.b.call(try).Entered, "a writer beside a reader")
	p.leave(reader)
	p.b.enter(do)
	assert.False(t, p.a.call(read).Entered, "a reader beside a writer")
}
