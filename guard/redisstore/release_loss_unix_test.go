//go:build unix

package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// warmUp makes the store know its server: the scripts, the native command, and that it is prompt.
func warmUp(t *testing.T, g *guard.Guard) {
	t.Helper()
	for range 10 {
		require.NoError(t, guard.Do(t.Context(), g.Name("warm"), nothing))
	}
}

// brokenLocks returns n locks of g that an operator has broken since.
func brokenLocks(t *testing.T, s *redistest.Server, g *guard.Guard, n int) (locks []*guard.Lock) {
	t.Helper()
	operator := newGuard(t, s.Client(t, redistest.Unhurried))
	for i := range n {
		l, err := guard.Acquire(context.Background(), g.Name(fmt.Sprint("x", i)))
		require.NoError(t, err)
		locks = append(locks, l)
		name := operator.Name(fmt.Sprint("x", i))
		state, _, err := guard.Holder(t.Context(), name)
		require.NoError(t, err)
		require.NoError(t, guard.Break(t.Context(), name, state.Token))
	}
	warmUp(t, g)
	return locks
}

// unnoticed releases all locks at once, and counts those that do not report ErrLost.
func unnoticed(locks []*guard.Lock) int {
	var n atomic.Int32
	var wg sync.WaitGroup
	for _, l := range locks {
		wg.Go(func() {
			if !errors.Is(l.Release(), guard.ErrLost) {
				n.Add(1)
			}
		})
	}
	wg.Wait()
	return int(n.Load())
}

// The releases are sent again, and the first copies cannot have ended leases that were broken.
func TestABrokenLeaseIsReportedAfterAStall(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	locks := brokenLocks(t, s, newGuard(t, s.Client(t)), 64)
	s.Freeze()
	time.AfterFunc(60*time.Millisecond, s.Thaw)
	assert.Zero(t, unnoticed(locks), "releases of broken leases that returned nil")
}

// The server itself refuses the release for a moment, so the release has certainly not run.
func TestABrokenLeaseIsReportedAfterARefusedRelease(t *testing.T) {
	t.Parallel()
	for server, kind := range map[string]redistest.Kind{"redis": redistest.CurrentRedis, "valkey": redistest.Valkey} {
		t.Run(server, func(t *testing.T) {
			s := kind.Start(t)
			admin := s.Client(t)
			locks := brokenLocks(t, s, newGuard(t, s.Client(t, redistest.Unhurried)), 1)
			require.NoError(t, admin.ConfigSet(t.Context(), "min-replicas-to-write", "1").Err()) // NOREPLICAS
			time.AfterFunc(100*time.Millisecond, func() { admin.ConfigSet(t.Context(), "min-replicas-to-write", "0") })
			assert.ErrorIs(t, locks[0].Release(), guard.ErrLost)
		})
	}
}

// graceless lets a fresh node grant at once.
type graceless struct{ guard.Store }

func (s graceless) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Grace = false
	return s.Store.Acquire(ctx, r)
}

// dyingNode carries out one release, loses its answer, and is away from then on.
type dyingNode struct {
	guard.Store
	away atomic.Bool
}

func (s *dyingNode) Release(ctx context.Context, l guard.Lease) error {
	if !s.away.Swap(true) {
		_ = s.Store.Release(ctx, l)
	}
	return guard.ErrUnavailable
}

// A Break has reached one node of three, so the lease stands. The first release ends it on the other two.
func TestABreakOnAMinorityOfARedlockIsNoLoss(t *testing.T) {
	t.Parallel()
	var nodes []guard.Store
	for _, s := range redistest.Nodes(t, 3) {
		nodes = append(nodes, guard.Stack(newStore(t, s.Client(t, redistest.Unhurried)), func(next guard.Store) guard.Store { return graceless{next} }))
	}
	first := nodes[0].(guard.Inspector)
	nodes[2] = guard.Stack(nodes[2], func(next guard.Store) guard.Store { return &dyingNode{Store: next} })
	q, err := redlock.New(nodes)
	require.NoError(t, err)
	g, err := guard.New(q)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	assert.NoError(t, guard.Do(ctx, g.Name("x"), func(ctx context.Context) error {
		for _, node := range nodes {
			eventually(t, "all nodes have the lease", func() bool {
				holders, _, _ := node.(guard.Inspector).Inspect(ctx, "x")
				return len(holders) > 0
			})
		}
		holders, _, err := first.Inspect(ctx, "x")
		require.NoError(t, err)
		require.NoError(t, first.Break(ctx, "x", holders[0].Token))
		for _, node := range nodes[1:] { // The node that answered last may have another token for it.
			holders, _, err := node.(guard.Inspector).Inspect(ctx, "x")
			require.NoError(t, err)
			require.Len(t, holders, 1, "a majority still has the lease")
		}
		return nil
	}))
}

// brake pauses after a failed pipeline, and reports the end of the context if that comes first. It never sends twice.
type brake struct{}

func (brake) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (brake) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }
func (brake) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		err := next(ctx, cmds)
		if _, answered := errors.AsType[redis.Error](err); err == nil || answered {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
			return err
		case <-ctx.Done():
			for _, c := range cmds {
				c.SetErr(ctx.Err())
			}
			return ctx.Err()
		}
	}
}

// The server has carried out a batch of releases, and the connection breaks before the answer.
func TestASentBatchDoesNotCountAsUnsent(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t)
	rdb.AddHook(brake{})
	store := newStore(t, rdb)
	for round := range 5 { // A caller sends only while the machine is prompt.
		held := leases(t, store, fmt.Sprint("x", round, "/"), 32)
		f := p.SwallowAndCut(redistest.Match{Command: "EVALSHA", Skip: 4})
		var releases sync.WaitGroup
		for _, l := range held {
			l.Waiters = true // This release needs only one command.
			releases.Go(func() { assert.NotErrorIs(t, store.Release(t.Context(), l), guard.ErrLost) })
		}
		releases.Wait()
		f.End()
	}
}
