package timing_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

var scripts = redistest.Match{Command: "EVALSHA EVAL", Times: -1}

// Two nodes grant, the third one's request is held up until after the release.
func TestAGrantThatComesAfterTheReleaseIsRefused(t *testing.T) {
	t.Parallel()
	ns := start(t, 3)
	p := ns.process(t, noGrace, redlock.NodeLimit(20*time.Second))
	l := acquire(t, p, request("warm"))
	require.NoError(t, p.Release(t.Context(), l))
	eventually(t, "all released", func() bool { return ns.holder(t, 2, "warm") == "" })
	held := p.links[2].HoldRequest(redistest.Match{Command: "EVALSHA EVAL", Contains: "|test", Times: -1}) // no other script has the label
	l, err := p.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	held.Wait(t, 1)
	require.NoError(t, p.Release(t.Context(), l))
	tomb := leaseKey("x") + ":x:" + l.Owner
	eventually(t, "released everywhere", func() bool { _, ok := ns[2].Keys(tomb)[tomb]; return ok })
	ns[2].ResetStats()
	held.End()
	eventually(t, "the request arrives", func() bool { s := ns[2].CommandStats(); return s["evalsha"]+s["eval"] > 0 })
	for i := range ns {
		assert.Empty(t, ns.holder(t, i, "x"), "node %d", i)
	}
}

// holdBack is layer, and also delays the acquires to one node until arrives is closed. A
// proxy cannot hold a request over a restart, since its connection ends with the server.
func holdBack(node int, arrives <-chan struct{}, layer guard.Layer) guard.Layer {
	i := -1
	return func(next guard.Store) guard.Store {
		next = guard.Stack(next, layer)
		if i++; i == node {
			return heldBack{next, arrives}
		}
		return next
	}
}

type heldBack struct {
	guard.Store
	arrives <-chan struct{}
}

func (h heldBack) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	select {
	case <-h.arrives:
	case <-ctx.Done():
	}
	return h.Store.Acquire(ctx, r)
}

// A holds nodes 1 and 2, B has node 0 and asks the others, slowly. Node 0 loses its
// data, and A's renewal finds the lease missing there; then node 1 loses its data,
// and B's request arrives. If A got node 0 and B got node 1, both would have a
// majority.
func TestARenewalPutsNothingOnANodeThatARivalCounts(t *testing.T) {
	for name, layer := range map[string]guard.Layer{"grace": nil, "no grace": noGrace} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ns := start(t, 3)
			ns.inService(t)
			a := ns.process(t, layer)
			arrives := make(chan struct{})
			b := ns.process(t, holdBack(1, arrives, layer), redlock.NodeLimit(20*time.Second))
			mine, his := request("x"), request("x")
			if layer != nil { // there is time, and nodes agree on a token
				mine.TTL, his.TTL = 10*ttl, 10*ttl
				his.Floor = fence.Token(time.Now().Add(30 * time.Second).UnixMicro())
			}
			a.cut(0)
			first := acquire(t, a, mine)
			asks2 := b.links[2].HoldRequest(scripts)
			granted := make(chan error, 1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				_, err := b.Acquire(ctx, his)
				granted <- err
			}()
			eventually(t, "B has node 0", func() bool { return ns.holder(t, 0, "x") == his.Owner })
			asks2.Wait(t, 1)
			a.mend(0)
			ns[0].Restart()
			first, err := a.Renew(t.Context(), first)
			require.NoError(t, err)
			if layer != nil {
				eventually(t, "A has node 0", func() bool { return ns.holder(t, 0, "x") == first.Owner })
			}
			ns[1].Restart()
			close(arrives)
			select {
			case err = <-granted:
			case <-time.After(time.Until(first.Until)):
				cancel()
				err = <-granted
			}
			if layer != nil {
				assert.NoError(t, err)
				assert.True(t, time.Now().Before(first.Until), "two holders, as it must be")
			} else {
				assert.Error(t, err, "two holders")
				assert.Empty(t, ns.holder(t, 0, "x"), "in its grace")
			}
			asks2.End()
		})
	}
}

// Servers that keep their data: a restart is noticed by nobody who holds a lease,
// and in their grace they grant nothing.
func TestALeaseThatSurvivesARestartIsRenewedInGrace(t *testing.T) {
	t.Parallel()
	ns := start(t, 3, "--appendonly", "yes", "--appendfsync", "always")
	ns.inService(t)
	p := ns.process(t, nil)
	require.NoError(t, guard.Do(t.Context(), p.g.Name("x"), func(ctx context.Context) error {
		for i := range ns {
			ns[i].Restart()
		}
		_, err := p.Acquire(t.Context(), request("y"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.NotErrorIs(t, err, guard.ErrHeld)
		require.ErrorContains(t, err, "grace")
		var after interface{ RetryAfter() time.Duration }
		require.ErrorAs(t, err, &after)
		assert.LessOrEqual(t, after.RetryAfter(), grace*time.Second)
		select {
		case <-ctx.Done():
		case <-time.After(2 * ttl):
		}
		return ctx.Err()
	}))
	require.NoError(t, guard.Do(t.Context(), p.g.Name("y").Wait(10*time.Second), nothing), "after the grace")
}

// A TTL or minimum hold that is longer than the grace would outlive it.
func TestAQuorumRefusesWhatOutlivesTheGrace(t *testing.T) {
	t.Parallel()
	p := start(t, 3).process(t, nil)
	long := request("x")
	long.TTL = 2 * ttl
	for _, r := range []guard.Request{long} {
		_, err := p.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrInvalid)
		require.ErrorContains(t, err, "MaxTTL")
	}
}

// Each node says for itself what went wrong.
func TestEveryNodesErrorIsTold(t *testing.T) {
	t.Parallel()
	ns := start(t, 5)
	p := ns.process(t, noGrace, redlock.NodeLimit(20*time.Second))
	p.links[0].Answer(scripts, "-READONLY You can't write against a read only replica.")
	p.links[1].Answer(scripts, "-OOM command not allowed when used memory > 'maxmemory'.")
	p.cut(2)
	_, err := p.Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	for _, want := range []string{"node 1: ", "READONLY", "node 2: ", "OOM", "node 3: "} {
		assert.ErrorContains(t, err, want)
	}
	assert.NotContains(t, err.Error(), "node 4: ")
	eventually(t, "the others' grants are undone", func() bool { return ns.holder(t, 3, "x")+ns.holder(t, 4, "x") == "" })
	p.mend(2)
}

// The first two nodes each get the request only after its copy was refused and the holder has left. The third
// is free, so the round needs both refusals.
func TestLateRequestsWhoseCopiesWereRefusedLeaveNoLease(t *testing.T) {
	t.Parallel()
	const name = "late-order"
	ns := start(t, 3)
	links := []*link.Late{link.StartLate(t, ns[0].Addr()), link.StartLate(t, ns[1].Addr())}
	clients := []*redis.Client{redistest.ClientAt(t, links[0].Addr()), redistest.ClientAt(t, links[1].Addr())}
	g, err := guard.New(redlockOn(t, clients[0], clients[1], ns[2].rdb))
	require.NoError(t, err)
	holder := request(name)
	holder.TTL = time.Hour
	direct, leases := make([]guard.Store, len(links)), make([]guard.Lease, len(links))
	for i, late := range links {
		direct[i], err = redisstore.New(ns[i].rdb)
		require.NoError(t, err)
		leases[i] = acquire(t, direct[i], holder)
		late.Catch(name)
	}

	ran, err := guard.Try(t.Context(), g.Name(name), nothing)
	require.NoError(t, err)
	require.False(t, ran)
	require.NoError(t, errors.Join(g.Close(t.Context()), clients[0].Close(), clients[1].Close()), "the program ends")
	for i, late := range links {
		require.NoError(t, direct[i].Release(t.Context(), leases[i]))
		late.Deliver(t)
	}
	for i := range ns { // A lease of the default TTL would outlast this wait.
		eventually(t, "no lease is left", func() bool { return ns.holder(t, i, name) == "" })
	}
}
