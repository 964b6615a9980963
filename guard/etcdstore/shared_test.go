package etcdstore_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

func permit(t *testing.T, of int) guard.Request {
	t.Helper()
	r := request(t.Name())
	r.Places = of
	return r
}

// enqueue returns the channel that notifies r's owner.
func enqueue(t *testing.T, s *etcdstore.Store, r guard.Request) <-chan struct{} {
	t.Helper()
	r.Queue = true
	var held *guard.HeldError
	_, err := s.Acquire(t.Context(), r)
	require.ErrorAs(t, err, &held)
	return held.Wake
}

func notified(t *testing.T, wake <-chan struct{}) {
	t.Helper()
	select {
	case <-wake:
	case <-time.After(patience):
		t.Fatal("the waiter was not notified")
	}
}

// traffic counts the transactions of a client that write, and those that read a whole name.
type traffic struct{ writes, scans atomic.Int64 }

func (n *traffic) count(ctx context.Context, method string, in, out any, c *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if txn, ok := in.(*etcdserverpb.TxnRequest); ok {
		for _, op := range txn.GetSuccess() {
			if op.GetRequestPut() != nil {
				n.writes.Add(1)
			}
			if len(op.GetRequestRange().GetRangeEnd()) > 0 {
				n.scans.Add(1)
			}
		}
	}
	return call(ctx, method, in, out, c, opts...)
}

func countedStore(t *testing.T, node *etcdtest.Node) (*etcdstore.Store, *traffic) {
	t.Helper()
	n := new(traffic)
	return etcdstore.New(connect(t, node.URL, nil, grpc.WithChainUnaryInterceptor(n.count))), n
}

func TestConcurrentSharedRequestsGetAllPermitsCheaply(t *testing.T) {
	const callers = 300
	node := etcdtest.Start(t, 1, "--unsafe-no-fsync")[0]
	for _, permits := range []int{1, 7, callers} {
		t.Run(fmt.Sprint(permits), func(t *testing.T) {
			s, sent := countedStore(t, node)
			leases := make(chan guard.Lease, callers)
			var all sync.WaitGroup
			began := time.Now()
			for range callers {
				all.Go(func() {
					if l, err := s.Acquire(t.Context(), permit(t, permits)); err == nil {
						leases <- l
					} else {
						assert.ErrorIs(t, err, guard.ErrHeld)
					}
				})
			}
			all.Wait()
			t.Logf("%v, %d writes, %d scans", time.Since(began), sent.writes.Load(), sent.scans.Load())
			require.Len(t, leases, permits)
			if permits == 1 {
				assert.Less(t, sent.writes.Load(), int64(callers))
			}
			assert.Less(t, sent.scans.Swap(0), int64(callers))
			l, err := s.Renew(t.Context(), <-leases)
			require.NoError(t, err)
			require.NoError(t, s.Release(t.Context(), l))
			assert.Zero(t, sent.scans.Load(), "a holder reads the keys of the others")
		})
	}
}

func TestPermits(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	s, c := newStore(t, nodes), etcdtest.Client(t, nodes...)
	newestLease := func(t *testing.T) int64 {
		t.Helper()
		newest, err := c.Get(t.Context(), prefix(t), clientv3.WithLastCreate()...)
		require.NoError(t, err)
		l, err := c.TimeToLive(t.Context(), clientv3.LeaseID(newest.Kvs[0].GetLease()))
		require.NoError(t, err)
		return l.GrantedTTL
	}
	t.Run("any holder's release notifies the waiter", func(t *testing.T) {
		var holders []guard.Lease
		for range 3 {
			r := permit(t, 3)
			r.TTL = time.Hour
			holders = append(holders, acquire(t, s, r))
		}
		waiter := permit(t, 3)
		wake := enqueue(t, s, waiter)
		_, err := s.Acquire(t.Context(), permit(t, 10))
		require.ErrorIs(t, err, guard.ErrHeld, "a higher limit does not overtake the queue")
		require.NoError(t, s.Release(t.Context(), holders[1]))
		notified(t, wake)
		acquire(t, s, waiter)
	})
	t.Run("the loser of a race waits with a short lease", func(t *testing.T) {
		enqueue(t, overtaken(t, nodes, func() { acquire(t, s, permit(t, 1)) }), permit(t, 1))
		assert.EqualValues(t, 2, newestLease(t))
	})
	t.Run("a cool-down and the other holders leave each other alone", func(t *testing.T) {
		a, b := acquire(t, s, permit(t, 2)), acquire(t, s, permit(t, 2))
		a.Rest = time.Hour
		require.NoError(t, s.Release(t.Context(), a))
		holders, _, err := s.Inspect(t.Context(), t.Name())
		require.NoError(t, err)
		assert.Len(t, holders, 2)
		require.NoError(t, s.Release(t.Context(), acquire(t, s, b.Request)))
		assert.True(t, refusal(t, s).Rests)
	})
	t.Run("an unanswered long renewal leaves the key on the lease that is renewed", func(t *testing.T) {
		kv := &lossyKV{KV: c.KV}
		c.KV = kv
		lossy := etcdstore.New(c)
		l := acquire(t, lossy, permit(t, 2))
		long := l
		long.TTL = time.Hour
		for _, arrivesFirst := range []bool{true, false} {
			deliver := kv.delay(t, func() error { _, err := lossy.Renew(t.Context(), long); return err })
			if arrivesFirst {
				require.True(t, deliver())
			}
			_, err := lossy.Renew(t.Context(), l)
			require.NoError(t, err)
			assert.False(t, deliver())
			assert.EqualValues(t, l.TTL/time.Second, newestLease(t))
		}
	})
}
