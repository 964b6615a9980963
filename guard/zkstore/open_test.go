package zkstore_test

import (
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/retry"
)

func openStore(t *testing.T, servers []string, root string, opts ...zkstore.Option) *zkstore.Store {
	t.Helper()
	store, err := zkstore.Open(servers, root, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, store.Close()) })
	return store
}

func TestOpenRefusesBadArguments(t *testing.T) {
	refused := func(_ *zkstore.Store, err error) {
		t.Helper()
		require.ErrorIs(t, err, guard.ErrInvalid)
		assert.NotContains(t, err.Error(), "secret")
	}
	one := []string{link.Start(t, link.NoServer).Addr()}
	for _, servers := range [][]string{nil, {""}, {"zk1,zk2"}, {"zk1:2181,zk2:2181"}, {"zk1:2181/shop"}, {"zk1/shop"}, {one[0], " zk2:2181"}} {
		refused(zkstore.Open(servers, "/holdfast"))
	}
	refused(zkstore.Open(one, "holdfast"))
	refused(zkstore.Open(one, "/holdfast", zkstore.Skew(time.Minute)))
	for _, digest := range []zkstore.Option{zkstore.Digest("", "secret"), zkstore.Digest("shop", ""), zkstore.Digest("shop:secret", "secret")} {
		refused(zkstore.Open(one, "/holdfast", digest))
	}
	refused(zkstore.New(new(zk.Conn), "/holdfast", open, zkstore.Digest("shop", "secret")))
	openStore(t, one, "/holdfast", nil) // Without a login, an outage does not stop a program from starting.
}

func TestOpenGivesItsNodesToItsLoginsOrToEverybody(t *testing.T) {
	admin := login(t, "shop:old")
	for name, tc := range map[string]struct {
		opts []zkstore.Option
		want []zk.ACL
	}{
		"no login": {want: open},
		"a login":  {[]zkstore.Option{zkstore.Digest("shop", "old")}, zk.DigestACL(zk.PermAll, "shop", "old")},
		"two passwords": {
			[]zkstore.Option{zkstore.Digest("shop", "old"), zkstore.Digest("shop", "n:ew")},
			append(zk.DigestACL(zk.PermAll, "shop", "old"), zk.DigestACL(zk.PermAll, "shop", "n:ew")...),
		},
	} {
		root := newRoot(t, admin, open)
		store := openStore(t, []string{sharedServer(t)}, root, tc.opts...)
		require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("jobs", "Report"), nothing), name)
		acl, _, err := admin.GetACL(root + "/" + frozenKey)
		require.NoError(t, err, name)
		assert.ElementsMatch(t, tc.want, acl, name)
	}
}

// Members drop their clients during an election.
func TestOpenWaitsForAServerAtWhichToLogIn(t *testing.T) {
	t.Parallel()
	root := newRoot(t, login(t, "shop:secret"), zk.AuthACL(zk.PermAll))
	wire := link.Start(t, link.NoServer)
	opened := make(chan error, 1)
	var store *zkstore.Store
	go func() {
		var err error
		store, err = zkstore.Open([]string{wire.Addr()}, root, zkstore.Digest("shop", "secret"))
		opened <- err
	}()
	require.Eventually(t, func() bool {
		accepted, _ := wire.Connections()
		return accepted >= 2 || len(opened) > 0
	}, time.Minute, time.Millisecond)
	wire.Retarget(sharedServer(t))
	require.NoError(t, <-opened)
	require.NoError(t, store.Check(t.Context()))

	require.NoError(t, store.Close())
	assert.Eventually(t, func() bool {
		_, open := wire.Connections()
		return open == 0
	}, time.Minute, time.Millisecond, "Close leaves the connection open")
}

func TestOpenGivesUpALoginThatNoServerAnswers(t *testing.T) {
	t.Parallel()
	address := link.Start(t, link.NoServer).Addr()
	_, err := zkstore.Open([]string{address}, "/holdfast", zkstore.Digest("shop", "secret"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, address)
	assert.False(t, retry.IsPermanent(err))
}

// By itself the client would wait for a minute.
func TestAnOpenedStoreLeavesAServerThatSaysNothing(t *testing.T) {
	t.Parallel()
	wire := link.Start(t, sharedServer(t))
	wire.Stall()
	openStore(t, []string{wire.Addr()}, "/holdfast")
	assert.Eventually(t, func() bool {
		accepted, _ := wire.Connections()
		return accepted >= 2
	}, 30*time.Second, time.Millisecond)
}

// The client's own provider looks the name up once, and then dials only the address.
func TestAnOpenedStoreDialsAServerByItsName(t *testing.T) {
	_, port, err := net.SplitHostPort(sharedServer(t))
	require.NoError(t, err)
	root := newRoot(t, connect(t, sharedServer(t)), open)
	store := openStore(t, []string{"localhost:" + port}, root)
	require.NoError(t, store.Check(t.Context()))
	assert.Equal(t, "localhost:"+port+root, store.Address())
}
