package main

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/internal/command/stores"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// dialsAtLeast lets the command ask for a lock at target. The result reports whether it has dialed count times.
func dialsAtLeast(t *testing.T, target string, count int) func() bool {
	t.Helper()
	wire := link.Start(t, target)
	store, err := open(stores.Config{}, []stores.Address{{Hosts: []string{wire.Addr()}}})
	require.NoError(t, err)
	t.Cleanup(store.Close)
	go func() {
		_, _ = store.Locks.Acquire(t.Context(), guard.Request{Name: "x", Owner: "ownerownerownerowner22", TTL: time.Minute})
	}()
	return func() bool {
		accepted, _ := wire.Connections()
		return accepted >= count
	}
}

// With the pauses of gRPC, so many dials would take minutes.
func TestTheCommandKeepsDialingInAnOutage(t *testing.T) {
	t.Parallel()
	assert.Eventually(t, dialsAtLeast(t, link.NoServer, 14), 30*time.Second, 10*time.Millisecond)
}

func TestTheCommandGivesASlowConnectionTime(t *testing.T) {
	t.Parallel()
	neverAccepts, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer neverAccepts.Close()
	assert.Never(t, dialsAtLeast(t, neverAccepts.Addr().String(), 2), 10*time.Second, 10*time.Millisecond)
}

// The command logs in when it starts, so such a member would fail a third of all runs that do not wait.
func TestTheLoginPassesOverAMemberWithoutALeader(t *testing.T) {
	t.Parallel()
	sent := 0
	members := func(ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ ...grpc.CallOption) error {
		assert.True(t, leader.Required(ctx))
		sent++
		if sent == 1 {
			return rpctypes.ErrGRPCNoLeader
		}
		return nil
	}
	address := stores.Address{User: "app", Password: "secret"}
	require.NoError(t, login(address.Secret())(t.Context(), "Authenticate", &etcdserverpb.AuthenticateRequest{Name: address.User}, nil, nil, members))
	assert.Equal(t, 2, sent)
}
