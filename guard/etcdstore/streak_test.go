package etcdstore_test

import (
	"context"
	"fmt"
	"slices"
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

func TestFreeLocksReadOnlyInTheirGrantAndRefusalsStayReads(t *testing.T) {
	t.Parallel()
	s, sent := countedStore(t, etcdtest.Start(t, 1, "--unsafe-no-fsync")[0])
	held := request("held")
	held.TTL = time.Hour
	acquire(t, s, held)
	for pairs := 0; sent.scans.Swap(0) != 1 || pairs == 0; pairs++ {
		require.Less(t, pairs, 1000, "each acquisition still reads first")
		require.NoError(t, s.Release(t.Context(), acquire(t, s, request("free"))))
	}
	sent.writes.Store(0)
	for range 20 {
		_, err := s.Acquire(t.Context(), request("held"))
		require.ErrorIs(t, err, guard.ErrHeld)
	}
	assert.LessOrEqual(t, sent.writes.Load(), int64(1))
}

// beginStreak locks eight free names.
func beginStreak(t *testing.T, s *etcdstore.Store) {
	t.Helper()
	for i := range 8 {
		require.NoError(t, s.Release(t.Context(), acquire(t, s, request(fmt.Sprint("free", i)))))
	}
}

func TestAFreeLockTakesTwoRoundTripsWhenCallsAreASecondApart(t *testing.T) {
	t.Parallel()
	var sent atomic.Int64
	s := etcdstore.New(quietClient(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), "", intercept(func(_ context.Context, method string) error {
		if method != "LeaseKeepAlive" {
			sent.Add(1)
		}
		return nil
	})...))
	var counts []int64
	for !slices.Contains(counts, 2) { // On a busy machine a write can take so long that the store reads after all.
		require.Less(t, len(counts), 5, "the requests of each lock: %v", counts)
		beginStreak(t, s)
		time.Sleep(time.Second)
		sent.Store(0)
		require.NoError(t, s.Release(t.Context(), acquire(t, s, request(fmt.Sprint("new", len(counts))))))
		counts = append(counts, sent.Load())
	}
}

// The write takes the place of a read, which the store would have repeated on another member.
func TestAWriteWithoutAReadThatGoesToASilentMemberStillGetsItsAnswer(t *testing.T) {
	t.Parallel()
	node := etcdtest.Start(t, 1, "--unsafe-no-fsync")[0]
	var silent atomic.Bool
	var leaseOfWrite atomic.Int64
	member := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if txn, isTxn := req.(*etcdserverpb.TxnRequest); isTxn && silent.Swap(false) {
			leaseOfWrite.Store(txn.GetSuccess()[0].GetRequestPut().GetLease())
			<-ctx.Done()
		}
		return next(ctx, method, req, reply, conn, opts...)
	}
	s, admin := etcdstore.New(connect(t, node.URL, nil, grpc.WithChainUnaryInterceptor(member))), etcdtest.Client(t, node)
	lasting := func(name string) guard.Request {
		r := request(name)
		r.TTL = time.Hour
		return r
	}
	acquire(t, s, lasting("held"))
	for name, want := range map[string]error{"held": guard.ErrHeld, "new": nil} {
		beginStreak(t, s)
		silent.Store(true)
		_, err := s.Acquire(t.Context(), lasting(name))
		require.ErrorIs(t, err, want, name)
		assert.Eventually(t, func() bool {
			left, err := admin.TimeToLive(t.Context(), clientv3.LeaseID(leaseOfWrite.Load()))
			return err == nil && left.TTL < 0
		}, patience, 10*time.Millisecond, "the write for %q could still succeed", name)
	}
}

// The store used to take a slow write for a lost one. It undid the write and sent another, so a Try ran out of time.
func TestASlowWriteWithoutAReadIsAwaited(t *testing.T) {
	t.Parallel()
	node := etcdtest.Start(t, 1, "--unsafe-no-fsync")[0]
	for _, needsLease := range []bool{false, true} {
		var commit atomic.Int64
		var disk sync.Mutex // etcd commits writes in their order.
		sent := new(traffic)
		slowDisk := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			txn, isTxn := req.(*etcdserverpb.TxnRequest)
			if isRead := isTxn && txn.GetSuccess()[0].GetRequestRange() != nil; !isRead {
				disk.Lock()
				defer disk.Unlock()
				select {
				case <-time.After(time.Duration(commit.Load())):
				case <-ctx.Done():
				}
			}
			return next(ctx, method, req, reply, conn, opts...)
		}
		s := etcdstore.New(connect(t, node.URL, nil, grpc.WithChainUnaryInterceptor(sent.count, slowDisk)))
		beginStreak(t, s)
		if needsLease {
			acquire(t, s, request("takes the idle lease"))
		}
		sent.writes.Store(0)
		commit.Store(int64(400 * time.Millisecond))
		acquire(t, s, request(fmt.Sprint(needsLease)))
		assert.EqualValues(t, 1, sent.writes.Load(), "needs a lease: %v", needsLease)
	}
}

// etcd may commit the write together with the later one, and answer that first.
func TestAWriteWithoutAReadStandsIfItIsCommittedButOvertaken(t *testing.T) {
	t.Parallel()
	var holdBack atomic.Bool
	heldBack := make(chan func(), 1)
	sent := new(traffic)
	oneCommit := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if _, isTxn := req.(*etcdserverpb.TxnRequest); isTxn && holdBack.Swap(false) {
			heldBack <- func() { assert.NoError(t, next(t.Context(), method, req, new(etcdserverpb.TxnResponse), conn)) }
			<-ctx.Done()
			return ctx.Err()
		}
		if _, isGrant := req.(*etcdserverpb.LeaseGrantRequest); isGrant && len(heldBack) > 0 {
			(<-heldBack)()
		}
		return next(ctx, method, req, reply, conn, opts...)
	}
	s := etcdstore.New(connect(t, etcdtest.Start(t, 1, "--unsafe-no-fsync")[0].URL, nil, grpc.WithChainUnaryInterceptor(sent.count, oneCommit)))
	beginStreak(t, s)
	sent.writes.Store(0)
	holdBack.Store(true)
	acquire(t, s, request("x"))
	assert.EqualValues(t, 1, sent.writes.Load())
}
