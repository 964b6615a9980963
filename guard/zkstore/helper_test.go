package zkstore_test

import (
	"context"
	"crypto/rand"
	"io"
	"log"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

var (
	open    = zk.WorldACL(zk.PermAll)
	quiet   = zk.WithLogger(log.New(io.Discard, "", 0))
	limited = zk.WithDialer(zkstore.LimitHandshake(net.DialTimeout))

	// shared serves the tests that do not disturb their server. It ends with the process.
	// Without fsync, a busy disk cannot delay the server for longer than a short lease lasts.
	shared = sync.OnceValues(func() (*proc.Server, error) { return proc.Start(zookeeper.Spec("forceSync=no")) })
)

func sharedServer(t testing.TB) string {
	server, err := shared()
	proc.Check(t, err)
	return server.Addr()
}

func connect(t testing.TB, addresses ...string) *zk.Conn {
	return connectFor(t, 30*time.Second, addresses...)
}

func connectFor(t testing.TB, session time.Duration, addresses ...string) *zk.Conn {
	conn, _, err := zk.Connect(addresses, session, quiet, limited, zk.WithHostProvider(zkstore.FollowDNS()))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}

func newRoot(t testing.TB, conn *zk.Conn, acl []zk.ACL) string {
	root, err := conn.Create("/"+rand.Text(), nil, zk.FlagPersistent, acl)
	require.NoError(t, err)
	return root
}

func newStore(t testing.TB, conn *zk.Conn, root string, acl []zk.ACL, opts ...zkstore.Option) *zkstore.Store {
	store, err := zkstore.New(conn, root, acl, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, store.Close()) })
	return store
}

func newGuard(t testing.TB, store guard.Store, opts ...guard.Option) *guard.Guard {
	locks, err := guard.New(store, append(opts, guard.ReleaseWithin(time.Minute))...) // Tests look at the nodes after a call.
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}

func request(name string, ttl time.Duration) guard.Request {
	return guard.Request{Name: name, Owner: rand.Text()[:22], TTL: ttl, Label: "tester"}
}

func nothing(context.Context) error { return nil }
