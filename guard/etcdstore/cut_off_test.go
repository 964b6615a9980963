package etcdstore_test

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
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
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func nothing(context.Context) error { return nil }

// quietClient returns a client of the nodes that does not log each refusal. The user may be empty.
func quietClient(t *testing.T, nodes []*etcdtest.Node, user string, opts ...grpc.DialOption) *clientv3.Client {
	t.Helper()
	config := clientv3.Config{Username: user, Password: "secret", DialOptions: opts, Logger: zap.NewNop()}
	for _, node := range nodes {
		config.Endpoints = append(config.Endpoints, node.URL)
	}
	c, err := clientv3.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func guardOn(t *testing.T, s guard.Store, opts ...guard.Option) *guard.Guard {
	t.Helper()
	g, err := guard.New(s, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	return g
}

// intercept returns options that call before for each request and each new stream, which fail with its error.
func intercept(before func(ctx context.Context, method string) error) []grpc.DialOption {
	unary := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if err := before(ctx, path.Base(method)); err != nil {
			return err
		}
		return next(ctx, method, req, reply, conn, opts...)
	}
	stream := func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		if err := before(ctx, path.Base(method)); err != nil {
			return nil, err
		}
		return next(ctx, d, conn, method, opts...)
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
}

// On a real cluster a request meets the member only by chance, so an interceptor refuses each request once.
func TestEachKindOfRequestGetsPastAMemberWithoutALeader(t *testing.T) {
	t.Parallel()
	nodes, ctx := etcdtest.Start(t, 1, "--unsafe-no-fsync"), t.Context()
	var refused sync.Map // by method, whether its last request was refused
	s := etcdstore.New(quietClient(t, nodes, "", intercept(func(ctx context.Context, method string) error {
		assert.True(t, leader.Required(ctx), "the member would hold up %s", method)
		if _, again := refused.LoadAndDelete(method); again {
			return nil
		}
		refused.Store(method, true)
		return rpctypes.ErrGRPCNoLeader
	})...))

	l := acquire(t, s, request("x")) // The first lock also writes the epoch.
	l, err := s.Renew(ctx, l)
	require.NoError(t, err)
	_, err = s.Save(ctx, l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token}, Keep: time.Minute})
	require.NoError(t, err)
	require.NoError(t, s.Break(ctx, l.Name, l.Token))
	require.ErrorIs(t, s.Release(ctx, l), guard.ErrLost) // This revokes the lease.
	require.NoError(t, s.Release(ctx, acquire(t, s, permit(t, 2))))

	for name, value := range listtest.Values(t, listtest.Jobs, 0) {
		listtest.Save(t, newStore(t, nodes), name, value)
	}
	jobs, err := job.List(ctx, s)
	require.NoError(t, err)
	assert.Len(t, jobs, listtest.Jobs)
}

// Such a member used to hold up a third of all requests, so most calls of Try failed.
func TestCallsSucceedWhileOneMemberIsCutOffFromTheOthers(t *testing.T) {
	tier.ReleaseOnly(t, "it starts three clusters")
	for _, tc := range []struct {
		name, user string
		leads      bool
	}{
		{name: "a follower"},
		{name: "the leader", leads: true},
		{name: "a follower with passwords", user: "app"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cluster := etcdtest.StartCluster(t, "--unsafe-no-fsync", "--bcrypt-cost=4")
			cutOff, others := etcdtest.Leader(t, cluster.Nodes)
			if !tc.leads {
				cutOff, others[0] = others[0], cutOff
			}
			if tc.user != "" {
				addUsers(t, cutOff)
			}
			locks := guardOn(t, etcdstore.New(quietClient(t, cluster.Nodes, tc.user)))
			rival := guardOn(t, etcdstore.New(quietClient(t, cluster.Nodes, tc.user)))
			require.NoError(t, guard.Do(t.Context(), locks.With(guard.TTL(9*time.Second)).Name("held"), func(ctx context.Context) error {
				callInEachWay(t, locks.Class("before"), rival.Class("before"))
				cluster.CutOff(cutOff)
				for _, node := range others {
					node.AwaitLeader(true)
				}
				callInEachWay(t, locks.Class("after"), rival.Class("after"))
				return context.Cause(ctx)
			}))
		})
	}
}

// callInEachWay makes 20 overlapping calls of each kind. Their names are free, or held for a moment by rival.
func callInEachWay(t *testing.T, locks, rival *guard.Guard) {
	t.Helper()
	ctx := t.Context()
	ways := map[string]func(kind, id string) error{
		"Try": func(kind, id string) error {
			ran, err := guard.Try(ctx, locks.Name(kind, id), nothing)
			assert.True(t, ran, "Try")
			return err
		},
		"Save": func(kind, id string) error {
			name := locks.Name(kind, id).Wait(5 * time.Second)
			return guard.Do(ctx, name, func(ctx context.Context) error { return guard.Save(ctx, name, time.Hour, id) })
		},
		"OncePer": func(kind, id string) error {
			ran, err := guard.OncePer(ctx, locks.Name(kind, id), time.Hour, nothing)
			assert.True(t, ran, "OncePer")
			return err
		},
		"a wait": func(kind, id string) error {
			waited := make(chan error, 1)
			err := guard.Do(ctx, rival.Name(kind, id).Wait(5*time.Second), func(context.Context) error {
				go func() { waited <- guard.Do(ctx, locks.Name(kind, id).Wait(5*time.Second), nothing) }()
				time.Sleep(100 * time.Millisecond)
				return nil
			})
			if err != nil {
				return err
			}
			return <-waited
		},
	}
	var all sync.WaitGroup
	for i := range 20 {
		for kind, call := range ways {
			all.Go(func() { assert.NoError(t, call(kind, fmt.Sprint(i)), kind) })
			time.Sleep(50 * time.Millisecond)
		}
	}
	all.Wait()
}

func TestWithoutAMajorityRequestsWaitForALeaderAndDoNotPoll(t *testing.T) {
	tier.ReleaseOnly(t, "it waits for two elections")
	cluster := etcdtest.StartCluster(t, "--unsafe-no-fsync")
	var refused, waiting atomic.Int64
	s := etcdstore.New(quietClient(t, cluster.Nodes, "", intercept(func(ctx context.Context, _ string) error {
		if leader.Required(ctx) {
			refused.Add(1)
		} else {
			waiting.Add(1)
		}
		return nil
	})...))
	l := acquire(t, s, guard.Request{Name: "x", Owner: request("x").Owner, TTL: time.Hour})
	for _, node := range cluster.Nodes {
		cluster.CutOff(node)
	}

	refused.Store(0)
	_, err := s.Acquire(t.Context(), request("y"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.LessOrEqual(t, refused.Load(), int64(6*12), "a read is sent six times in 10 s")

	refused.Store(0)
	waiting.Store(0)
	released := make(chan error, 1)
	go func() { released <- s.Release(t.Context(), l) }()
	require.Eventually(t, func() bool { return waiting.Load() == 1 }, patience, time.Millisecond)
	cluster.Heal()
	require.NoError(t, <-released)
	assert.Equal(t, []int64{12, 1}, []int64{refused.Load(), waiting.Load()})
}
