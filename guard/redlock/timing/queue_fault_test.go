package timing_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestAFailedMinorityLeavesTheQueueOpenAndInOrder(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, node) (mend func()){
		"frozen": func(_ *testing.T, n node) func() {
			n.Freeze()
			return n.Thaw
		},
		"killed": func(_ *testing.T, n node) func() {
			n.Kill()
			return n.Restart
		},
		"restarted empty": func(_ *testing.T, n node) func() {
			n.Kill()
			n.Restart()
			return func() {}
		},
		"out of memory": func(t *testing.T, n node) func() {
			nodes{n}.do(t, "CONFIG", "SET", "maxmemory", 1)
			return func() {}
		},
		"without pub/sub": func(t *testing.T, n node) func() {
			nodes{n}.do(t, "ACL", "SETUSER", "default", "-@pubsub")
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			ns := start(t, 3)
			healthy := ns[1:]
			release := healthy.hold(t)
			ts := ns.lineUp(t, 1, healthy)
			mend := fail(t, ns[0])
			ts.join(t, ns, 1)
			healthy.awaitOrder(t, "0", "1")
			ts.join(t, ns, 2)
			healthy.awaitOrder(t, "0", "1", "2")
			healthy[0].ResetStats()
			healthy[0].awaitRequests(t, 6) // The waiters refresh their positions during the fault.
			assert.Subset(t, queuedLabels(t, healthy.stores(t)[0]), []string{"0", "1", "2"})
			release()
			ts.Wait()
			assert.Equal(t, []int{0, 1, 2}, ts.order)
			mend()
			assert.False(t, ns.closed(t))
		})
	}
}

// A busy server answers SUBSCRIBE with an error, which says nothing about the user's rights.
func TestAWaiterSubscribesAgainAfterTheNodesWereBusy(t *testing.T) {
	ns := start(t, 3)
	defer ns.hold(t)()
	p, r := ns.process(t, noGrace), waiting()
	for _, link := range p.links {
		link.Answer(redistest.Match{Command: "subscribe"}, "-BUSY Redis is busy running a script.")
	}
	_ = refused(t, p, r)
	for _, n := range ns {
		eventually(t, "subscribed", func() bool { return len(n.rdb.PubSubChannels(t.Context(), "*").Val()) > 0 })
	}
	assert.NotNil(t, refused(t, p, r).Wake)
	assert.False(t, ns.closed(t))
}

func TestASplitDoesNotWaitForANodeThatHasJustFrozen(t *testing.T) {
	ns := start(t, 3)
	defer ns[:1].hold(t)()
	p := ns.process(t, noGrace, redlock.NodeLimit(time.Minute))
	require.NoError(t, guard.Do(t.Context(), p.g.Name("y"), nothing))
	ns[2].Freeze()
	defer ns[2].Thaw()
	began := time.Now()
	assert.NotNil(t, refused(t, p, waiting()).Wake)
	assert.Less(t, time.Since(began), 2500*time.Millisecond, "it has waited for the client's read timeout")
}

func TestASplitWaitsForANodeThatIsAlwaysSlow(t *testing.T) {
	ns := start(t, 3)
	defer ns[:1].hold(t)()
	p := ns.process(t, noGrace, redlock.NodeLimit(time.Minute))
	p.links[2].Delay(150*time.Millisecond, 150*time.Millisecond)
	g := p.g.With(guard.TTL(time.Minute), guard.Wait(20*time.Second))
	assert.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
}

func TestARefusalNamesTheHolderAlthoughAFasterNodeHasOnlyWaiters(t *testing.T) {
	ns := start(t, 3)
	defer ns[1:].hold(t)()
	release := ns[:1].hold(t)
	dead, p := ns.process(t, noGrace), ns.process(t, noGrace, redlock.NodeLimit(5*time.Second))
	for range 10 {
		_ = refused(t, dead, waiting())
	}
	ns.awaitQueue(t, 10)
	release()
	p.links[1].Delay(20*time.Millisecond, 20*time.Millisecond)
	held := refused(t, p, request("x"))
	assert.Equal(t, "test", held.Holder)
	assert.Greater(t, held.RetryIn, 30*time.Second)
}

func TestExclusionAndTokensSurviveQueuesThatAreScrambled(t *testing.T) {
	const processes, each = 5, 8
	ns, ts := start(t, 3), &turns{}
	ctx, stop := context.WithCancel(t.Context())
	var scrambler sync.WaitGroup
	scrambler.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			n := ns[i%len(ns)]
			if queue := n.queue(); len(queue) > 0 {
				n.rdb.ZAddXX(ctx, queueKey, redis.Z{Member: queue[i%len(queue)], Score: float64(i) - 1<<53})
			}
			if i%7 == 0 {
				n.rdb.Del(ctx, queueKey, waitersKey)
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	ts.compete(t, ns, processes, each)
	stop()
	scrambler.Wait()
	assert.Len(t, ts.order, processes*each)
}

// favouring puts one waiter first on its node, until the node has granted it the lease.
type favouring struct {
	guard.Store
	label   string
	granted *atomic.Bool
}

func (s favouring) Unwrap() guard.Store { return s.Store }

func (s favouring) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if r.Label != s.label || s.granted.Load() {
		return s.Store.Acquire(ctx, r)
	}
	first := ticket.From(ctx)
	first.Arrived = first.Arrived.Add(-time.Hour)
	l, err := s.Store.Acquire(ticket.With(ctx, first), r)
	s.granted.Store(err == nil)
	return l, err
}

func TestOrdersThatDifferResolve(t *testing.T) {
	ns := start(t, 3)
	release, stores := ns.hold(t), ns.stores(t)
	requests := []guard.Request{waiting(), waiting(), waiting()}
	for i := range stores {
		requests[i].Label = strconv.Itoa(i)
		stores[i] = favouring{stores[i], requests[i].Label, new(atomic.Bool)}
	}
	p, err := redlock.New(stores)
	require.NoError(t, err)
	for _, r := range requests {
		_ = refused(t, p, r)
	}
	ns.awaitQueue(t, 3)
	release()
	var all sync.WaitGroup
	for _, r := range requests {
		all.Go(func() {
			for range 12 {
				l, err := p.Acquire(t.Context(), r)
				held, isHeld := errors.AsType[*guard.HeldError](err)
				if !isHeld {
					assert.NoError(t, errors.Join(err, p.Release(t.Context(), l)))
					return
				}
				<-held.Wake
			}
			t.Error("not served after 12 rounds")
		})
	}
	all.Wait()
}

func TestANodeThatTheHolderLacksCausesNoBusyLoop(t *testing.T) {
	ns := start(t, 3)
	release := ns[:2].hold(t)
	ts := ns.lineUp(t, 3, ns[:2])
	began := time.Now()
	ns[0].ResetStats()
	ns[0].awaitRequests(t, 40)
	assert.Greater(t, time.Since(began), 500*time.Millisecond)
	release()
	ts.Wait()
	assert.Equal(t, []int{0, 1, 2}, ts.order)
}

func TestARepairPassesTheQueue(t *testing.T) {
	ns := start(t, 3)
	p := ns.process(t, noGrace)
	l := acquire(t, p, waiting())
	hasLease := func() bool { return ns.holder(t, 2, "x") == l.Owner }
	ns.awaitHolder(t, l)
	for range 5 {
		_ = refused(t, p, waiting())
	}
	ns.awaitQueue(t, 5)
	require.NoError(t, ns[2].rdb.Del(t.Context(), leaseKey("x")).Err())
	_, err := p.Renew(t.Context(), l)
	require.NoError(t, err)
	eventually(t, "repaired by one renewal", hasLease)
}

func TestALeaseFromTheQueueIsRepairedBeforeItsFirstRenewal(t *testing.T) {
	ns := start(t, 3)
	release, releaseLate := ns[:2].hold(t), ns[2:].hold(t)
	p, r := ns.process(t, noGrace), waiting()
	_ = refused(t, p, r)
	ns.awaitQueue(t, 1)
	release()
	renewal := p.links[0].HoldRequest(redistest.Match{Command: "eval", Contains: "function renew("})
	l := acquire(t, p, r)
	ends := time.Now().Add(r.TTL)
	renewal.Wait(t, 1)
	releaseLate()
	renewal.End()
	eventually(t, "repaired", func() bool { return ns.holder(t, 2, "x") == l.Owner })
	asked := time.Now()
	assert.Less(t, ns[1].rdb.PTTL(t.Context(), leaseKey("x")).Val(), ends.Sub(asked)+100*time.Millisecond, "the repair has extended the lease")
}

func TestANodeInItsGraceKeepsNoTicket(t *testing.T) {
	ns := start(t, 3)
	release := ns[:2].hold(t)
	restarted, err := redisstore.New(ns[2].Client(t))
	require.NoError(t, err)
	g, ts := guardOn(t, append(ns[:2].stores(t), restarted)), &turns{}
	ts.Go(func() { ts.take(t, g, 0) })
	ns[:2].awaitQueue(t, 1)
	ns[2].ResetStats()
	ns[2].awaitRequests(t, 6)
	assert.Zero(t, ns[2].rdb.Exists(t.Context(), queueKey, waitersKey).Val())
	release()
	ts.Wait()
}

func TestDeadWaitersDelayTheNextOnlyUntilTheyExpire(t *testing.T) {
	ns := start(t, 3)
	release, dead := ns.hold(t), ns.process(t, noGrace)
	for range 20 {
		_ = refused(t, dead, waiting())
	}
	ns.awaitQueue(t, 20)
	ts, began := ns.lineUp(t, 1, ns), time.Now()
	release()
	ts.Wait()
	assert.Less(t, time.Since(began), tier.Bound(3*time.Second))
}
