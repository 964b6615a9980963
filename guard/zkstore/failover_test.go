package zkstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

// outlasts requires that a lock stays with its holder through a fault, and that the next one has a higher token.
func outlasts(t *testing.T, fault func(), addresses ...string) {
	conn := connect(t, addresses...)
	root := newRoot(t, conn, open)
	holder := newGuard(t, newStore(t, conn, root, open), guard.TTL(2*time.Minute)).Name("report")
	rival := newStore(t, connect(t, addresses...), root, open)
	token, err := guard.Value(t.Context(), holder, func(ctx context.Context) (fence.Token, error) {
		require.NoError(t, guard.Save(ctx, holder, time.Hour, 7))
		fault()
		assert.EventuallyWithT(t, func(c *assert.CollectT) {
			_, err := rival.Acquire(t.Context(), request("report", time.Hour))
			assert.ErrorIs(c, err, guard.ErrHeld)
		}, time.Minute, 50*time.Millisecond)
		return fence.From(ctx), ctx.Err()
	})
	require.NoError(t, err)
	next := newGuard(t, rival).Name("report").Wait(time.Minute)
	assert.NoError(t, guard.Do(t.Context(), next, func(ctx context.Context) error {
		assert.Greater(t, fence.From(ctx), token)
		saved, _, err := guard.Load[int](ctx, next)
		assert.Equal(t, 7, saved)
		return err
	}))
}

func TestALockOutlastsACrash(t *testing.T) {
	server := proc.Use(t, zookeeper.Spec())
	outlasts(t, func() { require.NoError(t, server.Restart()) }, server.Addr())
}

func TestALockOutlastsTheLeader(t *testing.T) {
	members, addresses := useEnsemble(t)
	outlasts(t, func() {
		leader, err := members.Leader()
		require.NoError(t, err)
		leader.Kill()
	}, addresses...)
}

// Until it notices that its followers are gone, a leader answers reads and syncs from data that may be old.
func TestALeaderWithoutAMajorityAnswersNoRead(t *testing.T) {
	members, _ := useEnsemble(t)
	leader, err := members.Leader()
	require.NoError(t, err)
	conn := connect(t, leader.Addr())
	root := newRoot(t, conn, open)
	store := newStore(t, conn, root, open)
	require.NoError(t, store.Check(t.Context()))
	for _, s := range members {
		if s != leader {
			require.NoError(t, s.Freeze())
		}
	}
	_, _, err = store.Inspect(t.Context(), "report")
	assert.ErrorIs(t, err, guard.ErrUnavailable)
}
