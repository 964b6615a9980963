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

// pausedMember answers reads from an earlier revision of a real server, as a member of an old release can after a pause.
type pausedMember struct {
	revision    atomic.Int64 // It is 0 while the member is up to date.
	loggedReads atomic.Int64
}

func (m *pausedMember) store(t *testing.T, nodes []*etcdtest.Node, user string) *etcdstore.Store {
	return etcdstore.New(quietClient(t, nodes, user, grpc.WithChainUnaryInterceptor(m.intercept)))
}

func (m *pausedMember) intercept(ctx context.Context, method string, in, out any, c *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	txn, isTxn := in.(*etcdserverpb.TxnRequest)
	ops, revision := slices.Concat(txn.GetSuccess(), txn.GetFailure()), m.revision.Load()
	isLogged := slices.ContainsFunc(ops, func(op *etcdserverpb.RequestOp) bool { return op.GetRequestRange() == nil })
	if isLogged && !changesKeys(txn) {
		m.loggedReads.Add(1)
	}
	if !isTxn || isLogged || revision == 0 {
		return call(ctx, method, in, out, c, opts...)
	}
	for _, op := range ops {
		op.GetRequestRange().Revision = revision
	}
	err := call(ctx, method, in, out, c, opts...)
	if res, ok := out.(*etcdserverpb.TxnResponse); ok && err == nil {
		res.Header.Revision = revision
	}
	return err
}

func changesKeys(txn *etcdserverpb.TxnRequest) bool {
	return slices.ContainsFunc(txn.GetSuccess(), func(op *etcdserverpb.RequestOp) bool {
		return op.GetRequestPut() != nil || op.GetRequestDeleteRange() != nil || changesKeys(op.GetRequestTxn())
	})
}

func presentRevision(t *testing.T, c *clientv3.Client) int64 {
	t.Helper()
	res, err := c.Get(t.Context(), "holdfast/epoch")
	require.NoError(t, err)
	return res.Header.GetRevision()
}

func loaded(t *testing.T, s *etcdstore.Store, l guard.Lease) string {
	t.Helper()
	v, err := s.Load(t.Context(), l)
	require.NoError(t, err)
	return v.Value
}

func TestAHolderReadsNothingOlderThanItsGrantOrItsLastWrite(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	c, other := etcdtest.Client(t, nodes...), newStore(t, nodes)
	require.NoError(t, other.Check(t.Context()))
	run := func(name string, test func(t *testing.T, s *etcdstore.Store, member *pausedMember)) {
		t.Run(name, func(t *testing.T) {
			member := new(pausedMember)
			test(t, member.store(t, nodes, ""), member)
		})
	}

	run("the value of its predecessor", func(t *testing.T, s *etcdstore.Store, member *pausedMember) {
		member.revision.Store(presentRevision(t, c))
		l := acquire(t, other, request(t.Name()))
		require.NoError(t, save(t, other, l, 1, time.Hour))
		require.NoError(t, other.Release(t.Context(), l))
		assert.Equal(t, "1", loaded(t, s, acquire(t, s, request(t.Name()))))
	})
	run("after a grant without a write", func(t *testing.T, s *etcdstore.Store, member *pausedMember) {
		l, waiter := acquire(t, other, request(t.Name())), request(t.Name())
		waiter.TTL = 2 * time.Second // The waiter's lease is long enough for that.
		enqueue(t, s, waiter)
		beforeSave := presentRevision(t, c)
		require.NoError(t, save(t, other, l, 1, time.Hour))
		require.NoError(t, other.Release(t.Context(), l))
		l = acquire(t, s, waiter)
		member.revision.Store(beforeSave)
		assert.Equal(t, "1", loaded(t, s, l))
	})
	run("its own value", func(t *testing.T, s *etcdstore.Store, member *pausedMember) {
		l := acquire(t, s, request(t.Name()))
		member.revision.Store(presentRevision(t, c))
		require.NoError(t, save(t, s, l, 1, time.Hour))
		assert.Equal(t, "1", loaded(t, s, l))
	})
	run("its own permit", func(t *testing.T, s *etcdstore.Store, member *pausedMember) {
		member.revision.Store(presentRevision(t, c))
		_, err := s.Renew(t.Context(), acquire(t, s, permit(t, 2)))
		assert.NoError(t, err)
	})
	run("its own release", func(t *testing.T, s *etcdstore.Store, member *pausedMember) {
		l := acquire(t, s, request(t.Name()))
		member.revision.Store(presentRevision(t, c))
		require.NoError(t, s.Release(t.Context(), l))
		acquire(t, s, request(t.Name()))
	})
	run("the end of its wait", func(t *testing.T, s *etcdstore.Store, member *pausedMember) {
		acquire(t, other, request(t.Name()))
		waiter := request(t.Name())
		enqueue(t, s, waiter)
		member.revision.Store(presentRevision(t, c))
		require.NoError(t, s.Release(t.Context(), guard.Lease{Request: waiter}))
		_, waiters, err := s.Inspect(t.Context(), t.Name())
		require.NoError(t, err)
		assert.Empty(t, waiters)
	})
}

func TestAnOutdatedReadGoesThroughTheLogWithoutTheRightToWrite(t *testing.T) {
	t.Parallel()
	node, as := withUsers(t, "--bcrypt-cost=4")
	admin, member := as("root"), new(pausedMember)
	_, err := admin.RoleGrantPermission(t.Context(), "other", "holdfast/", "holdfast0", clientv3.PermissionType(clientv3.PermRead))
	require.NoError(t, err)
	writer, reader := etcdstore.New(admin), member.store(t, []*etcdtest.Node{node}, "other")
	l := acquire(t, writer, guard.Request{Name: "x", Owner: request("x").Owner, TTL: time.Hour})
	beforeSave := presentRevision(t, admin)
	require.NoError(t, save(t, writer, l, 1, time.Hour))
	require.Equal(t, "1", loaded(t, reader, l))

	logIndex := func() uint64 {
		res, err := etcdserverpb.NewMaintenanceClient(admin.ActiveConnection()).Status(t.Context(), &etcdserverpb.StatusRequest{})
		require.NoError(t, err)
		return res.GetRaftIndex()
	}
	member.revision.Store(beforeSave)
	before := logIndex()
	assert.Equal(t, "1", loaded(t, reader, l))
	assert.Equal(t, before+1, logIndex())
}

func TestReadsOfAHealthyClusterStayOutOfTheLog(t *testing.T) {
	t.Parallel()
	member := new(pausedMember)
	s := member.store(t, etcdtest.Start(t, 3, "--unsafe-no-fsync"), "")
	var all sync.WaitGroup
	for i := range 8 {
		l := acquire(t, s, guard.Request{Name: fmt.Sprint(i), Owner: request("").Owner, TTL: time.Hour})
		all.Go(func() {
			for count := range int64(30) {
				assert.NoError(t, save(t, s, l, count+1, time.Hour)) // It reads first.
			}
		})
	}
	all.Wait()
	assert.Zero(t, member.loggedReads.Load())
}

// Its revisions are lower than those that the Store has seen, as after a restore.
func TestAClusterThatHasLostItsDataCostsOneReadThroughTheLog(t *testing.T) {
	t.Parallel()
	nodes, member := etcdtest.Start(t, 1, "--unsafe-no-fsync"), new(pausedMember)
	s := member.store(t, nodes, "")
	beginStreak(t, s)
	nodes[0].Wipe()
	other := newStore(t, nodes)
	l := acquire(t, other, request("x"))
	require.NoError(t, save(t, other, l, 1, time.Hour))

	require.Eventually(t, func() bool {
		v, err := s.Load(t.Context(), l)
		return err == nil && v.Value == "1"
	}, patience, time.Millisecond)
	member.loggedReads.Store(0)
	assert.Equal(t, "1", loaded(t, s, l))
	assert.Zero(t, member.loggedReads.Load())
}
