package etcdstore_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
)

// withUsers starts a node with three users: root, app, which has the rights that the documentation names, and
// other, which has none. It returns a function that makes a client of one of them.
func withUsers(t *testing.T, flags ...string) (*etcdtest.Node, func(user string) *clientv3.Client) {
	t.Helper()
	node := etcdtest.Start(t, 1, flags...)[0]
	addUsers(t, node)
	return node, func(user string) *clientv3.Client {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{node.URL}, Username: user, Password: "secret"})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
}

// addUsers adds the users of [withUsers] to the cluster of node, which then requires a login.
func addUsers(t *testing.T, node *etcdtest.Node) {
	t.Helper()
	admin := etcdtest.Client(t, node)
	for _, user := range []string{"root", "app", "other"} {
		_, err := admin.UserAdd(t.Context(), user, "secret")
		require.NoError(t, err)
		_, err = admin.RoleAdd(t.Context(), user)
		require.NoError(t, err)
		_, err = admin.UserGrantRole(t.Context(), user, user)
		require.NoError(t, err)
	}
	const prefix = "holdfast/"
	_, err := admin.RoleGrantPermission(t.Context(), "app", prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
	require.NoError(t, err)
	_, err = admin.AuthEnable(t.Context())
	require.NoError(t, err)
}

// A release that was refused is tried again: somebody may give the right back.
func TestAReleaseOutlivesAMissingRight(t *testing.T) {
	_, as := withUsers(t)
	admin := as("root")
	g, err := guard.New(etcdstore.New(as("app")), guard.TTL(time.Hour))
	require.NoError(t, err)
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
		_, err := admin.UserRevokeRole(t.Context(), "app", "app")
		time.AfterFunc(100*time.Millisecond, func() { _, _ = admin.UserGrantRole(context.Background(), "app", "app") })
		return err
	}))
	other, err := guard.New(etcdstore.New(admin))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, guard.Do(ctx, other.Name("x"), func(context.Context) error { return nil }))
	require.NoError(t, g.Close(t.Context()))
}

func TestLeadAndJobsOutlastAPassingRefusal(t *testing.T) {
	t.Parallel()
	_, as := withUsers(t, "--bcrypt-cost=4")
	admin, ctx := as("root"), t.Context()
	must := func(_ any, err error) { require.NoError(t, err) }
	t.Run("password", func(t *testing.T) {
		clienttest.Refusal{
			Begin: func() { must(admin.UserChangePassword(ctx, "app", "other")) },
			End:   func() { must(admin.UserChangePassword(ctx, "app", "secret")) },
			Error: "authentication failed",
		}.IsOutlasted(t, etcdstore.New(as("app")))
	})
	t.Run("role", func(t *testing.T) {
		clienttest.Refusal{
			Begin: sync.OnceFunc(func() { must(admin.UserRevokeRole(ctx, "app", "app")) }),
			End:   func() { must(admin.UserGrantRole(ctx, "app", "app")) },
			Error: "permission denied",
		}.IsOutlasted(t, etcdstore.New(as("app")))
	})
}

func TestRightsOnThePrefixAreEnough(t *testing.T) {
	node, as := withUsers(t)
	app := etcdstore.New(as("app"))
	l, err := app.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	w := request("x")
	w.Queue = true
	_, err = app.Acquire(t.Context(), w)
	require.ErrorIs(t, err, guard.ErrHeld)
	require.NoError(t, app.Release(t.Context(), guard.Lease{Request: w}))
	l, err = app.Renew(t.Context(), l)
	require.NoError(t, err)
	require.NoError(t, app.List(t.Context(), func(guard.State) bool { return true }))
	require.NoError(t, save(t, app, l, 1, time.Hour))
	require.NoError(t, app.ListSaved(t.Context(), func(string, guard.Saved) bool { return true }))
	l.Rest = time.Minute
	require.NoError(t, app.Release(t.Context(), l))

	for _, s := range []*etcdstore.Store{etcdstore.New(as("other")), newStore(t, []*etcdtest.Node{node})} {
		_, err := s.Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		var permanent interface{ Permanent() bool }
		require.ErrorAs(t, err, &permanent, "asking again is of no use")
		require.True(t, permanent.Permanent())
	}
}

// logins counts how often a password is checked.
type logins struct {
	clientv3.Auth
	n atomic.Int32
}

func (l *logins) Authenticate(ctx context.Context, name, password string) (*clientv3.AuthenticateResponse, error) {
	l.n.Add(1)
	return l.Auth.Authenticate(ctx, name, password)
}

// That is slow on purpose: etcd could not keep many locks alive.
func TestAPasswordIsNotCheckedForEachRenewal(t *testing.T) {
	_, as := withUsers(t)
	c := as("app")
	checked := &logins{Auth: c.Auth}
	c.Auth = checked
	s := etcdstore.New(c)
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	for range 20 {
		l, err = s.Renew(t.Context(), l)
		require.NoError(t, err)
	}
	require.Less(t, checked.n.Load(), int32(10), "one is enough on an idle machine")
}
