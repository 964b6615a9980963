package zkstore_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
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

// inTurn names servers in a fixed order.
type inTurn struct {
	servers []string
	asked   int
}

func (*inTurn) Init([]string) error { return nil }
func (*inTurn) Connected()          {}
func (p *inTurn) Len() int          { return len(p.servers) }

func (p *inTurn) Next() (server string, retryStart bool) {
	p.asked++
	return p.servers[(p.asked-1)%len(p.servers)], false
}

// Without LimitHandshake the client would wait for 100 s.
func TestTheClientLeavesAServerThatAcceptsItAndSaysNothing(t *testing.T) {
	silent := link.Start(t, sharedServer(t))
	silent.Stall()
	servers := []string{silent.Addr(), sharedServer(t)}
	conn, _, err := zk.Connect(servers, 15*time.Second, quiet, limited, zk.WithHostProvider(&inTurn{servers: servers}))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	store := newStore(t, conn, newRoot(t, connect(t, sharedServer(t)), open), open)
	assert.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("report").Wait(time.Minute), nothing))
}

// The TTL is the manual's: twice the session timeout and the 5 s of syncLimit.
func TestHoldersOutlastAFrozenLeader(t *testing.T) {
	const session, ttl = 4 * time.Second, 18 * time.Second
	members, addresses := useEnsemble(t)
	leader, err := members.Leader()
	require.NoError(t, err)
	root := newRoot(t, connect(t, addresses...), open)
	var held []*guard.Lock
	for i := range 9 {
		locks := newGuard(t, newStore(t, connectFor(t, session, addresses...), root, open), guard.TTL(ttl))
		lock, err := guard.Acquire(t.Context(), locks.Name(fmt.Sprint(i)))
		require.NoError(t, err)
		held = append(held, lock)
	}
	time.Sleep(ttl / 3 * 9 / 10) // The worst moment is just before a renewal.
	require.NoError(t, leader.Freeze())
	time.Sleep(ttl) // Only a renewal after the election lets a lease last that long.
	for _, lock := range held {
		assert.NoError(t, context.Cause(lock.Context()))
		assert.NoError(t, lock.Release())
	}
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
