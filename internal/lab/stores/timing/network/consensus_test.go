package network_test

import (
	"io"
	"log"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

type etcdSetup struct{ endpoints int }

// start has several links to one node stand for as many nodes.
func (setup etcdSetup) start(t *testing.T) server {
	s := proc.Use(t, etcd.Spec())
	return server{process: s, failOver: (*network).loseHostInUse, open: func(t *testing.T, n *network) guard.Store {
		var endpoints []string
		for _, address := range n.to(slices.Repeat([]string{s.Addr()}, setup.endpoints)...) {
			endpoints = append(endpoints, "http://"+address)
		}
		store, err := etcdstore.Open(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
		require.NoError(t, err)
		t.Cleanup(func() { _ = store.Close() })
		return store
	}}
}

// startZooKeeper has three links to one server stand for three members. Its connection has the settings of
// zkstore.Open, which takes no dialer that can hang.
func startZooKeeper(t *testing.T) server {
	s := proc.Use(t, zookeeper.Spec("forceSync=no"))
	return server{process: s, failOver: (*network).loseHostInUse, open: func(t *testing.T, n *network) guard.Store {
		dial := func(_, address string, timeout time.Duration) (net.Conn, error) {
			return n.dial(t.Context(), address, timeout)
		}
		conn, _, err := zk.Connect(n.to(s.Addr(), s.Addr(), s.Addr()), 10*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)),
			zk.WithHostProvider(zkstore.FollowDNS()), zk.WithDialer(zkstore.LimitHandshake(dial)))
		require.NoError(t, err)
		t.Cleanup(conn.Close)
		require.NoError(t, conn.AddAuth("digest", []byte("shop:password")))
		acl := zk.AuthACL(zk.PermAll)
		if _, err = conn.Create("/holdfast", nil, 0, acl); err != nil {
			require.ErrorIs(t, err, zk.ErrNodeExists)
		}
		store, err := zkstore.New(conn, "/holdfast", acl)
		require.NoError(t, err)
		t.Cleanup(func() { _ = store.Close() })
		return store
	}}
}

// startKubernetes uses the kind of client that [kubestore.InCluster] makes.
func startKubernetes(t *testing.T) server {
	s := kubeserver.Use(t)
	return server{process: s.Server, open: func(t *testing.T, n *network) guard.Store {
		store, err := kubestore.New(s.Client(s.Token), "https://"+n.to(s.Addr())[0], "default")
		require.NoError(t, err)
		t.Cleanup(func() { _ = store.Close() })
		return store
	}}
}
