package etcdstore_test

import (
	"context"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/retry"
)

type faultyWatcher struct {
	clientv3.Watcher
	faults *clienttest.Faults
}

func (w faultyWatcher) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	_ = w.faults.At("Watch")
	return w.Watcher.Watch(ctx, key, opts...)
}

// faultyClient also has a step for the name of each gRPC method.
func faultyClient(t *testing.T, f *clienttest.Faults, endpoints ...string) *clientv3.Client {
	unary := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		_ = f.At(path.Base(method))
		if err := f.At(clienttest.Send); err != nil {
			return err
		}
		if err := next(ctx, method, req, reply, conn, opts...); err != nil {
			return err
		}
		return f.At(clienttest.Answer)
	}
	stream := func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		if path.Base(method) == "LeaseKeepAlive" { // The client opens the stream of a watch on a goroutine of its own.
			_ = f.At("LeaseKeepAlive")
		}
		return next(ctx, d, conn, method, opts...)
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	c.Username = "app" // The store then keeps a further watch open. Without a password the client does not log in.
	c.Watcher = faultyWatcher{c.Watcher, f}
	return c
}

func TestFaultsOfTheClient(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	run := func(name string, test func(*testing.T, clienttest.Pair)) {
		t.Run(name, func(t *testing.T) {
			f := new(clienttest.Faults)
			faulty := etcdstore.New(faultyClient(t, f, nodes[0].URL, nodes[0].URL)) // Diagnose asks each of several endpoints.
			test(t, clienttest.Pair{Faulty: faulty, Faults: f, Healthy: newStore(t, nodes)})
		})
	}
	for _, step := range []string{clienttest.Send, clienttest.Answer} {
		run("a panic in "+step+" costs an error", func(t *testing.T, p clienttest.Pair) { p.PanicsCostAnError(t, step) })
	}
	for _, step := range []string{"Txn", "LeaseGrant"} {
		run("panics in "+step+" use up no slots", func(t *testing.T, p clienttest.Pair) { p.AcquirePanics(t, step, 5) })
	}
	for _, step := range []string{"Watch", "LeaseKeepAlive"} {
		run("a waiter outlives a panic in "+step, func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, step, true) })
	}
	run("a panic in the removal of a waiter costs nothing", func(t *testing.T, p clienttest.Pair) {
		holder, err := p.Healthy.Acquire(t.Context(), request("abandoned"))
		require.NoError(t, err)
		r := request("abandoned")
		r.Queue = true
		_, err = p.Faulty.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrHeld)
		p.Faults.PanicAt("LeaseRevoke")
		require.NoError(t, p.Healthy.Release(t.Context(), holder))
		p.Faults.AwaitPanic(t)
	})
	run("a panic in the lease of a cool-down costs an error", func(t *testing.T, p clienttest.Pair) {
		l, err := p.Faulty.Acquire(t.Context(), request("resting"))
		require.NoError(t, err)
		p.Faults.PanicAt("LeaseGrant")
		l.Rest = time.Minute
		require.NotPanics(t, func() { assert.ErrorContains(t, p.Faulty.Release(t.Context(), l), clienttest.PanicText) })
	})
	for _, step := range []string{"Status", "MemberList", "Range", "Watch"} {
		run("a panic in "+step+" is a finding", func(t *testing.T, p clienttest.Pair) {
			p.Faults.PanicAt(step)
			var advice []string
			require.NotPanics(t, func() {
				for _, f := range p.Faulty.Diagnose(t.Context()) {
					advice = append(advice, f.Advice)
				}
			})
			assert.Contains(t, strings.Join(advice, "\n"), clienttest.PanicText)
		})
	}
	run("a grant before a panic is released", func(t *testing.T, p clienttest.Pair) { p.GrantBeforePanicIsReleased(t) })
	run("a grant before a change of the password is released", func(t *testing.T, p clienttest.Pair) {
		p.GrantBeforeRefusalIsReleased(t, rpctypes.ErrGRPCPermissionDenied)
	})
	run("a waiter that has lost its right goes on being released", func(t *testing.T, p clienttest.Pair) {
		_, err := p.Healthy.Acquire(t.Context(), request("denied"))
		require.NoError(t, err)
		r := request("denied")
		r.Queue = true
		_, err = p.Faulty.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrHeld)
		p.Faults.Refuse(rpctypes.ErrGRPCPermissionDenied)
		err = p.Faulty.Release(t.Context(), guard.Lease{Request: r})
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.False(t, retry.IsPermanent(err))
	})
	run("a repeated release accepts a successor", func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseAcceptsASuccessor(t) })
	run("a grant with a lost answer is released", func(t *testing.T, p clienttest.Pair) { p.GrantWithLostAnswerIsReleased(t) })
	run("so is one that was requested without a read", func(t *testing.T, p clienttest.Pair) {
		for range 8 { // After that many free names the store leaves out the read.
			l, err := p.Faulty.Acquire(t.Context(), request("free"))
			require.NoError(t, err)
			require.NoError(t, p.Faulty.Release(t.Context(), l))
		}
		p.GrantWithLostAnswerIsReleased(t)
	})
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	t.Parallel()
	clienttest.NothingToRelease(t, etcdstore.New(faultyClient(t, new(clienttest.Faults), "http://"+clienttest.ClosedAddress(t))))
}

// The store asks the client why it has no connection, which passes the interceptors too.
func TestAPanicWhileThereIsNoConnectionCostsAnError(t *testing.T) {
	t.Parallel()
	f := new(clienttest.Faults)
	s := etcdstore.New(faultyClient(t, f, "http://"+clienttest.ClosedAddress(t)))
	f.PanicAt("Status")
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error)
	go func() { _, err := s.Acquire(ctx, request("x")); failed <- err }()
	f.AwaitPanic(t)
	cancel()
	assert.ErrorIs(t, <-failed, guard.ErrUnavailable)
}
