package redlock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/waiters"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

// wantedNode reports a waiter at each release.
type wantedNode struct{ guard.Store }

func (n wantedNode) Release(ctx context.Context, l guard.Lease) error {
	waiters.Report(ctx)
	return n.Store.Release(ctx, l)
}

// lateNode lets the other nodes answer a release first.
type lateNode struct{ guard.Store }

func (n lateNode) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(time.Millisecond)
	return n.Store.Release(ctx, l)
}

// blockedCount keeps Outcome.Blocked of the last call.
type blockedCount struct{ calls int }

func (*blockedCount) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (*blockedCount) Event(context.Context, guard.Event)                      {}
func (b *blockedCount) End(_ context.Context, o guard.Outcome)                { b.calls = o.Blocked }

func TestAHolderIsMarkedOnlyIfAMajorityHasSeenAWaiter(t *testing.T) {
	for reporting, want := range []int{0, 0, 0, 1, 1, 1} {
		synctest.Test(t, func(t *testing.T) {
			nodes := make([]guard.Store, 5)
			for i := range nodes {
				nodes[i] = lateNode{memstore.New()}
			}
			for i := range reporting {
				nodes[i] = wantedNode{memstore.New()}
			}
			store, err := redlock.New(nodes)
			require.NoError(t, err)
			blocked := &blockedCount{}
			g := newGuard(t, store, guard.Observe(blocked))
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), askEveryNode))
			assert.Equal(t, want, blocked.calls, "%d of 5 nodes", reporting)
			time.Sleep(time.Second) // The slower nodes answer.
		})
	}
}
