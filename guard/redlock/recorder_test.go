package redlock_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

const (
	soon   = 20 * time.Millisecond // This is within the 50 ms that a request waits for an earlier one.
	moment = 2 * time.Millisecond  // An acquire that is this late still gets the proposed token, so it needs no repair.
)

// recorder is a node that delays or fails some requests, and logs those that it carries out.
type recorder struct {
	*memstore.Store
	ticket.Support // This lets a waiter try the queue, although the store gives it no position.

	mu     sync.Mutex
	delays map[string]time.Duration // The key is a verb, or a request such as "release a".
	broken string                   // This request fails.
	log    []string
	tokens map[string]fence.Token // These are the tokens that the releases carried, by label.
}

func newRecorders(t *testing.T) ([]*recorder, guard.Store) {
	t.Helper()
	var nodes []*recorder
	var stores []guard.Store
	for range 3 {
		n := &recorder{Store: memstore.New(), delays: map[string]time.Duration{}, tokens: map[string]fence.Token{}}
		n.Support = ticket.SupportBy(n)
		nodes, stores = append(nodes, n), append(stores, n)
	}
	q, err := redlock.New(stores)
	require.NoError(t, err)
	warm := take(t, q, "warm", "warm", time.Minute)
	synctest.Wait() // The quorum learns that all its nodes are fast.
	require.NoError(t, q.Release(t.Context(), warm))
	synctest.Wait()
	for _, n := range nodes {
		n.takeLog()
	}
	return nodes, q
}

func (*recorder) CanNotify() bool      { return true }
func (*recorder) StopNotifying(string) {}

func (n *recorder) delay(request string, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delays[request] = d
}

func (n *recorder) fail(request string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.broken = request
}

func (n *recorder) takeLog() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	log := n.log
	n.log = nil
	return log
}

func (n *recorder) serve(ctx context.Context, verb, label string, run func() error) error {
	request := verb + " " + label
	n.mu.Lock()
	delay := n.delays[verb] + n.delays[request]
	n.mu.Unlock()
	if delay > 0 { // Timers that are due at once can crash the race detector in a bubble.
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if request == n.broken {
		return guard.ErrUnavailable
	}
	err := run()
	if err != nil {
		request += " in vain"
	}
	n.log = append(n.log, request)
	return err
}

func (n *recorder) Acquire(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
	err = n.serve(ctx, "acquire", r.Label, func() error { l, err = n.Store.Acquire(ctx, r); return err })
	return l, err
}

func (n *recorder) Renew(ctx context.Context, old guard.Lease) (l guard.Lease, err error) {
	err = n.serve(ctx, "renew", old.Label, func() error { l, err = n.Store.Renew(ctx, old); return err })
	return l, err
}

func (n *recorder) Release(ctx context.Context, l guard.Lease) error {
	return n.serve(ctx, "release", l.Label, func() error {
		n.tokens[l.Label] = l.Token
		return n.Store.Release(ctx, l)
	})
}

func (n *recorder) Save(ctx context.Context, l guard.Lease, v guard.Saved) (stored guard.Version, err error) {
	err = n.serve(ctx, "save", l.Label, func() error { stored, err = n.Store.Save(ctx, l, v); return err })
	return stored, err
}

func (n *recorder) Load(ctx context.Context, l guard.Lease) (v guard.Saved, err error) {
	err = n.serve(ctx, "load", l.Label, func() error { v, err = n.Store.Load(ctx, l); return err })
	return v, err
}

// takeAndRelease leaves the release of "x" by owner "a" on its way to the nodes that delay it.
func takeAndRelease(t *testing.T, q guard.Store) {
	t.Helper()
	l := take(t, q, "x", "a", time.Minute)
	synctest.Wait()
	require.NoError(t, q.Release(t.Context(), l))
}
