package etcdstore_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// deposedLeader answers one renewal as a leader does that has not heard of its successor yet. A real one does so only for a moment.
type deposedLeader struct {
	clientv3.Lease
	header atomic.Pointer[etcdserverpb.ResponseHeader] // If it is set, the next renewal gets it and does not reach the cluster.
}

func (d *deposedLeader) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	if header := d.header.Swap(nil); header != nil {
		return &clientv3.LeaseKeepAliveResponse{ResponseHeader: header, ID: id, TTL: 1}, nil
	}
	return d.Lease.KeepAliveOnce(ctx, id)
}

// changeLeader makes another member the leader, and returns a header of the earlier term.
func changeLeader(t *testing.T, nodes []*etcdtest.Node) *etcdserverpb.ResponseHeader {
	t.Helper()
	leader, followers := etcdtest.Leader(t, nodes)
	c := etcdtest.Client(t, leader)
	successor, err := c.Status(t.Context(), followers[0].URL)
	require.NoError(t, err)
	_, err = c.MoveLeader(t.Context(), successor.Header.GetMemberId())
	require.NoError(t, err)
	return successor.Header
}

// leaseOfHolder returns the etcd lease of the oldest key under the name of the test.
func leaseOfHolder(t *testing.T, c *clientv3.Client) clientv3.LeaseID {
	t.Helper()
	oldest, err := c.Get(t.Context(), prefix(t), clientv3.WithFirstCreate()...)
	require.NoError(t, err)
	require.NotEmpty(t, oldest.Kvs)
	return clientv3.LeaseID(oldest.Kvs[0].GetLease())
}

// secondsLeft returns the time for which etcd still keeps the lease, rounded up.
func secondsLeft(t require.TestingT, c *clientv3.Client, id clientv3.LeaseID) time.Duration {
	l, err := c.TimeToLive(context.Background(), id)
	require.NoError(t, err)
	return time.Duration(l.TTL+1) * time.Second
}

// The new leader counts the etcd lease from its election, so it would end it while the holder still relies on the renewal.
func TestARenewalThatTheNewLeaderHasMissedIsRepeated(t *testing.T) {
	t.Parallel()
	const ttl = 15 * time.Second
	renew := func(ctx context.Context, s guard.Store, l guard.Lease) (guard.Lease, error) { return s.Renew(ctx, l) }
	acquireAgain := func(ctx context.Context, s guard.Store, l guard.Lease) (guard.Lease, error) {
		r := request(l.Name)
		r.TTL = l.TTL
		return s.Acquire(ctx, r)
	}
	for name, tc := range map[string]struct {
		permits int
		isIdle  bool
		call    func(context.Context, guard.Store, guard.Lease) (guard.Lease, error)
	}{
		"before the next grant of an idle etcd lease": {isIdle: true, call: acquireAgain},
		"for an exclusive holder":                     {call: renew},
		"for a shared holder":                         {permits: 2, call: renew},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := etcdtest.Start(t, 3, "--unsafe-no-fsync")
			c := etcdtest.Client(t, nodes...)
			deposed := &deposedLeader{Lease: c.Lease}
			c.Lease = deposed
			s, r := etcdstore.New(embedded(t, c)), request(t.Name())
			r.TTL, r.Places = ttl, tc.permits
			first := acquire(t, s, r)
			id := leaseOfHolder(t, c)
			if tc.isIdle {
				require.NoError(t, s.Release(t.Context(), first))
			}

			deposed.header.Store(changeLeader(t, nodes))
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				assert.LessOrEqual(t, secondsLeft(t, c, id), ttl*3/4, "the store renews an idle etcd lease after a quarter of its TTL")
			}, patience, 100*time.Millisecond)
			l, err := tc.call(t.Context(), s, first)

			require.NoError(t, err)
			require.Nil(t, deposed.header.Load(), "the deposed leader has answered")
			require.Equal(t, id, leaseOfHolder(t, c))
			assert.GreaterOrEqual(t, secondsLeft(t, c, id), time.Until(l.Until), "the holder's lease outlasts its key")
		})
	}
}

// The Guard deducts only a sleep after its request. One before it was lost, so the key expired before the holder's lease.
func TestAGrantDeductsTheTimeForWhichItsIdleEtcdLeaseHasSlept(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	for _, sleep := range []time.Duration{0, 10 * time.Minute} { // After a quarter of the TTL, the store would renew.
		t.Run(sleep.String(), func(t *testing.T) {
			s, r, next := newStore(t, nodes), request(t.Name()), request(t.Name())
			r.TTL, next.TTL = time.Hour, time.Hour
			first := acquire(t, s, r)
			require.NoError(t, s.Release(t.Context(), first))
			s.Suspend(sleep)
			assert.WithinDuration(t, first.Until.Add(-sleep), acquire(t, s, next).Until, time.Second)
		})
	}
}
