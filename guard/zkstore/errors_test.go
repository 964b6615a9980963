package zkstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
	"github.com/holdfast-go/holdfast/retry"
)

func TestNewRefusesBadSettings(t *testing.T) {
	conn := new(zk.Conn)
	refused := func(_ *zkstore.Store, err error) { t.Helper(); assert.ErrorIs(t, err, guard.ErrInvalid) }
	refused(zkstore.New(nil, "/holdfast", open))
	for _, root := range []string{"", "/", "holdfast", "/holdfast/", "/a//b", "/a/../b", "/a\x00", "/a\xff", "/😀"} {
		refused(zkstore.New(conn, root, open))
	}
	refused(zkstore.New(conn, "/holdfast", nil))
	refused(zkstore.New(conn, "/holdfast", zk.WorldACL(zk.PermAll&^zk.PermDelete)))
	refused(zkstore.New(conn, "/holdfast", open, zkstore.Skew(-1)))
	newStore(t, conn, "/shop/größe", open, nil)
}

func login(t *testing.T, credentials string) *zk.Conn {
	conn := connect(t, sharedServer(t))
	require.NoError(t, conn.AddAuth("digest", []byte(credentials)))
	return conn
}

// final requires that each kind of request fails at once with the text, although the lock may wait.
func final(t *testing.T, store *zkstore.Store, want string) {
	t.Helper()
	_, _, inspected := store.Inspect(t.Context(), "report")
	for _, err := range []error{
		guard.Do(t.Context(), newGuard(t, store).Name("report").Wait(time.Hour), nothing),
		guard.Do(t.Context(), newGuard(t, store).Name("unused").Wait(time.Hour), nothing),
		inspected, store.List(t.Context(), func(guard.State) bool { return true }), store.Check(t.Context()),
	} {
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "secret")
		assert.True(t, retry.IsPermanent(err), err)
	}
}

func TestAWrongPasswordIsNamed(t *testing.T) {
	conn, acl := login(t, "shop:secret"), zk.AuthACL(zk.PermAll)
	root := newRoot(t, conn, acl)
	const want = "is denied; check the user and password of AddAuth"
	final(t, newStore(t, login(t, "shop:secret2"), root, acl), want)
	require.NoError(t, guard.Do(t.Context(), newGuard(t, newStore(t, conn, root, acl)).Name("report"), nothing))
	final(t, newStore(t, login(t, "shop:secret2"), root, acl), want)
}

func TestAnACLThatNeedsALoginIsNamed(t *testing.T) {
	conn := connect(t, sharedServer(t))
	final(t, newStore(t, conn, newRoot(t, conn, open), zk.AuthACL(zk.PermAll)), "zk.AuthACL needs AddAuth first")
}

func TestAMissingRootIsNamedAndNotCreated(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open) + "/missing"
	store := newStore(t, conn, root, open)
	final(t, store, fmt.Sprintf("the root %s does not exist; create it", root))
	_, err := conn.Create(root, nil, zk.FlagPersistent, open)
	require.NoError(t, err)
	assert.NoError(t, store.Check(t.Context()))
}

func TestAReadOnlyServerIsNamedAndIsAnOutage(t *testing.T) {
	server := zookeeper.UseReadOnly(t)
	store := newStore(t, connect(t, server.Addr()), "/holdfast", open)
	want := fmt.Sprintf("the server %s is read-only", server.Addr())
	assert.EventuallyWithT(t, func(c *assert.CollectT) { assert.ErrorContains(c, store.Check(t.Context()), want) }, time.Minute, time.Millisecond)
	err := guard.Do(t.Context(), newGuard(t, store).Name("report").Wait(3*time.Second), nothing)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, want)
	assert.False(t, retry.IsPermanent(err))
}

func TestAChangedNodeIsNamedAndLeftAlone(t *testing.T) {
	set := func(data string) func(conn *zk.Conn, node, child string) error {
		return func(conn *zk.Conn, node, _ string) error { _, err := conn.Set(node, []byte(data), -1); return err }
	}
	for _, tc := range []struct {
		change func(conn *zk.Conn, node, child string) error
		want   error
	}{
		{func(conn *zk.Conn, _, child string) error { return conn.Delete(child, -1) }, guard.ErrUnavailable},
		{set("old\n" + `{"format":1}`), guard.ErrUnavailable},
		{set("text"), guard.ErrUnsupported},
		{set("\n" + `{"format":1}`), guard.ErrUnavailable},
		{set("old\n{"), guard.ErrUnsupported},
	} {
		conn := connect(t, sharedServer(t))
		root := newRoot(t, conn, open)
		store, node := newStore(t, conn, root, open), root+"/"+frozenKey
		require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("jobs", "Report"), nothing))
		children, _, err := conn.Children(node)
		require.NoError(t, err)
		require.NoError(t, tc.change(conn, node, node+"/"+children[0]))
		_, err = store.Acquire(t.Context(), request("jobs/Report", time.Hour))
		require.ErrorIs(t, err, tc.want)
		assert.ErrorContains(t, err, frozenKey)
	}
}

func TestAClosedConnectionIsNamed(t *testing.T) {
	conn := connect(t, sharedServer(t))
	store := newStore(t, conn, newRoot(t, conn, open), open)
	conn.Close()
	require.Eventually(t, func() bool { return conn.State() == zk.StateDisconnected }, time.Minute, time.Millisecond)
	final(t, store, "the connection has been closed")
}
