package compat_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// timeout only ends a test that hangs. It is shorter than the replicas' TTL, so the expiry of a
// lease cannot stand in for its release.
const timeout = 45 * time.Second

// pair is two replica processes on one store. One goroutine drives both.
type pair struct {
	t      *testing.T
	a, b   *replica
	store  store
	name   []string   // of the lock, unless a request names another
	calls  []*replica // who runs each call, by ID
	events chan protocol.Event
	unread []protocol.Event // received while waiting for another call
}

type replica struct {
	*proc.Child

	pair  *pair
	label string
	kill  func() // It returns when all events of the replica are in pair.events.
}

func newPair(t *testing.T) *pair {
	// The escaping of names is part of the stored format.
	return &pair{t: t, name: []string{t.Name(), "a/b {c} 100% é|:"}, events: make(chan protocol.Event, 64)}
}

func startPair(t *testing.T, s store, a, b version) *pair {
	p := newPair(t)
	p.store = s
	p.a, p.b = p.startReplica(s, a), p.startReplica(s, b)
	return p
}

func (p *pair) startReplica(s store, v version) *replica {
	t := p.t
	child := proc.UseChild(t, proc.Command{Path: v.replicaBinary(t), Args: []string{s.kind, s.address, string(v)}, Stderr: t.Output()})
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			var e protocol.Event
			if child.Receive(&e) != nil {
				return
			}
			p.events <- e
		}
	})
	return &replica{Child: child, pair: p, label: string(v), kill: func() { child.Kill(); reader.Wait() }}
}

// next returns the next event of one of the calls, or of any call if none is given. An error of
// any call fails the test.
func (p *pair) next(ids ...int) protocol.Event {
	p.t.Helper()
	for limit := time.After(timeout); ; {
		for i, e := range p.unread {
			if len(ids) == 0 || slices.Contains(ids, e.ID) {
				p.unread = slices.Delete(p.unread, i, i+1)
				return e
			}
		}
		select {
		case e := <-p.events:
			require.Empty(p.t, e.Error, "a call of %s failed", p.calls[e.ID].label)
			p.unread = append(p.unread, e)
		case <-limit:
			p.t.Fatalf("no event within %v", timeout)
		}
	}
}

// leave ends the work that has begun with e, and returns the result of its call.
func (p *pair) leave(e protocol.Event) protocol.Event {
	p.t.Helper()
	require.NoError(p.t, p.calls[e.ID].Send(protocol.Request{ID: e.ID, Op: protocol.Leave}))
	return p.next(e.ID)
}

// start begins a call and returns its ID.
func (r *replica) start(req protocol.Request) int {
	p := r.pair
	p.t.Helper()
	if req.Name == nil {
		req.Name = p.name
	}
	req.ID, p.calls = len(p.calls), append(p.calls, r)
	require.NoError(p.t, r.Send(req))
	return req.ID
}

// call begins a call and returns its first event.
func (r *replica) call(req protocol.Request) protocol.Event {
	r.pair.t.Helper()
	return r.pair.next(r.start(req))
}

// enter begins a call whose work must run.
func (r *replica) enter(req protocol.Request) protocol.Event {
	r.pair.t.Helper()
	e := r.call(req)
	require.True(r.pair.t, e.Entered, "%s did not run the work of %s", r.label, req.Op)
	return e
}

// awaitQueued returns once r sees the other replica in the store's queue.
func (r *replica) awaitQueued(other *replica) {
	r.pair.t.Helper()
	poll(r.pair.t, other.label+" is in the queue", func() bool {
		return slices.Contains(r.call(inspect).Queue, other.label)
	})
}

// poll is like require.Eventually, but runs the condition on the goroutine of the test.
func poll(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for start := time.Now(); !condition(); time.Sleep(5 * time.Millisecond) {
		require.Less(t, time.Since(start), timeout, "waiting until %s", what)
	}
}
