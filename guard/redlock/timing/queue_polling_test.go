package timing_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

func TestAllPollOnceAnEarlierReleaseHasAskedOneNode(t *testing.T) {
	ns := start(t, 3)
	release := ns.hold(t)
	ts := ns.lineUp(t, 3, ns)
	require.EqualValues(t, 1, ns[0].rdb.ZRem(t.Context(), queueKey, canary).Val()) // Its scripts do that.
	ns.awaitQueue(t, 0)
	assert.InDelta(t, 50, ns[0].rdb.PTTL(t.Context(), waitersKey).Val().Seconds(), 10)
	require.NoError(t, ns[0].rdb.Del(t.Context(), waitersKey).Err()) // The minute is over.
	ns.awaitQueue(t, 3)
	release()
	ts.Wait()
}

func TestAProcessThatCannotQueueIsServedBesideOthers(t *testing.T) {
	without := func(right string) func(*testing.T, nodes) []guard.Store {
		return func(t *testing.T, ns nodes) []guard.Store {
			for _, n := range ns {
				require.NoError(t, n.rdb.Do(t.Context(), "ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all", right).Err())
			}
			return ns.stores(t, func(o *redis.Options) { o.Username, o.Password = "app", "pw" })
		}
	}
	for name, connect := range map[string]func(*testing.T, nodes) []guard.Store{
		"no channels":  without("resetchannels"),
		"no SUBSCRIBE": without("-subscribe"),
		"no PUBLISH":   without("-publish"),
		"a wrapper without Unwrap": func(t *testing.T, ns nodes) []guard.Store {
			stores := ns.stores(t)
			stores[1] = struct{ guard.Store }{stores[1]}
			return stores
		},
	} {
		t.Run(name, func(t *testing.T) {
			ns := start(t, 3)
			var ts turns
			var done atomic.Bool
			for i := range 5 {
				g := guardOn(t, ns.stores(t))
				ts.Go(func() {
					for ; !done.Load(); time.Sleep(5 * time.Millisecond) {
						ts.take(t, g, i)
					}
				})
			}
			eventually(t, "a queue", func() bool { return len(ns[0].queue()) > 2 })
			g := guardOn(t, connect(t, ns))
			for i := 0; i < 5 && !t.Failed(); i++ {
				ts.take(t, g, 5)
				time.Sleep(20 * time.Millisecond)
			}
			done.Store(true)
			ts.Wait()
			assert.True(t, ns.closed(t))
		})
	}
}

func TestNobodyQueuesIfOneNodeKnowsNoTickets(t *testing.T) {
	ns := start(t, 2)
	defer ns.hold(t)()
	q, err := redlock.New(append(ns.stores(t), memstore.New()))
	require.NoError(t, err)
	r := waiting()
	for range 3 {
		assert.Nil(t, refused(t, q, r).Wake)
		assert.Zero(t, ns[0].rdb.Exists(t.Context(), queueKey, waitersKey).Val())
	}
}

func TestAQueuedWaiterGetsACachedResultAndRepairsIt(t *testing.T) {
	ns := start(t, 3)
	holder, p, r := ns.process(t, noGrace), ns.process(t, noGrace), waiting()
	l := acquire(t, holder, waiting())
	ns.awaitHolder(t, l)
	held := refused(t, p, r)
	l.Rest, l.Value = time.Minute, "42"
	require.NoError(t, holder.Release(t.Context(), l))
	require.NoError(t, ns[2].rdb.Del(t.Context(), leaseKey("x")).Err())
	<-held.Wake
	eventually(t, "repaired", func() bool {
		held = refused(t, p, r)
		require.Equal(t, "42", held.Value)
		require.Nil(t, held.Wake)
		return ns.holder(t, 2, "x") == "42"
	})
	ns.awaitQueue(t, 0)
}

func TestWaitersAreServedIfNoneHasTheRightToQueue(t *testing.T) {
	for _, right := range []string{"-@pubsub", "-zadd", "-hset"} {
		t.Run(right, func(t *testing.T) {
			ns, ts := start(t, 3), &turns{}
			ns.do(t, "ACL", "SETUSER", "default", right)
			release := ns.hold(t)
			_ = refused(t, ns.process(t, noGrace), waiting())
			release()
			ts.compete(t, ns, 4, 5)
			assert.Len(t, ts.order, 20)
		})
	}
}

func TestAWaiterThatPollsClosesTheQueueAndATryDoesNot(t *testing.T) {
	ns := start(t, 3)
	release := ns.hold(t)
	ts := ns.lineUp(t, 1, ns)
	connect := func() guard.Store {
		q, err := redlock.New(append(ns[:2].stores(t), memstore.New()))
		require.NoError(t, err)
		return q
	}
	_ = refused(t, connect(), request("x"))
	assert.False(t, ns.closed(t))
	_ = refused(t, connect(), waiting())
	assert.True(t, ns.closed(t), "its first request has to do that, since its pauses may be long")
	release()
	ts.Wait()
}
