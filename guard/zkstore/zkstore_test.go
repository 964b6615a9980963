package zkstore_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// Ensembles hold nodes like this one, so never edit it. Package casstore freezes the record.
const (
	frozenKey    = "8bcd62162e06946d9d068fff28d08a4da5619294"
	frozenChild  = "AAAAAAAAAAAAAAAAAAAAAAAAAA"
	frozenRecord = `{"format":1,"name":"jobs/Report","highest":946684800000000,"holders":[{"owner":"a","label":"pod-1",` +
		`"until":"2000-01-01T01:00:00Z","token":946684800000000,"since":"2000-01-01T00:00:00Z"}],"updated":"2000-01-01T00:00:00Z"}`
)

func plant(t *testing.T, conn *zk.Conn, node, record string) {
	_, err := conn.Multi(
		&zk.CreateRequest{Path: node, Data: []byte(frozenChild + "\n" + record), Acl: open},
		&zk.CreateRequest{Path: node + "/" + frozenChild, Acl: open},
	)
	require.NoError(t, err)
}

func TestStoredFormatIsFrozen(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	store, node := newStore(t, conn, root, open), root+"/"+frozenKey
	plant(t, conn, node, frozenRecord)
	holders, _, err := store.Inspect(t.Context(), "jobs/Report")
	require.NoError(t, err)
	require.Len(t, holders, 1)
	assert.Equal(t, "pod-1", holders[0].Holder)
	assert.InDelta(t, time.Hour, holders[0].RetryIn, float64(time.Minute), "a lease counts from the node's last write")

	require.NoError(t, store.Break(t.Context(), "jobs/Report", holders[0].Token))
	data, _, err := conn.Get(node)
	require.NoError(t, err)
	assert.Contains(t, string(data), frozenChild+"\n"+`{"format":1,"name":"jobs/Report","highest":946684800000000,`)
	children, _, err := conn.Children(node)
	require.NoError(t, err)
	assert.Equal(t, []string{frozenChild}, children)
	children, _, err = conn.Children(root)
	require.NoError(t, err)
	assert.ElementsMatch(t, []string{"clock", frozenKey}, children)
}

// ZooKeeper's versions have 32 bits. The write at -1 is one of those that replace the child.
func TestEvery1024thWriteReplacesTheChild(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	backend, node := zkstore.NewBackend(conn, root, open), root+"/"+frozenKey
	plant(t, conn, node, frozenRecord)
	put := func(version string) string {
		next, err := backend.Put(t.Context(), casstore.Item{Key: frozenKey, Version: version, Data: []byte(frozenRecord)})
		require.NoError(t, err)
		return next
	}
	_, err := conn.Multi(slices.Repeat([]any{&zk.SetDataRequest{Path: node, Data: []byte(frozenChild + "\n{}"), Version: -1}}, 1022)...)
	require.NoError(t, err)
	last := put("1022 " + frozenChild)
	require.Equal(t, "1023 "+frozenChild, last)
	next := put(last)
	children, _, err := conn.Children(node)
	require.NoError(t, err)
	require.Len(t, children, 1)
	assert.NotEqual(t, frozenChild, children[0])
	assert.Equal(t, "1024 "+children[0], next)
	assert.Empty(t, put("1024 "+frozenChild))
	assert.NotEmpty(t, put("-1 "+children[0]))
	assert.Empty(t, put("-1 "+children[0]), "only one write wins at the version that matches any")
}

func TestAnIdleNodeIsDeletedAndOthersAreLeftAlone(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	plant(t, conn, root+"/other", "text")
	hidden := strings.Repeat("0", len(frozenKey))
	_, err := conn.Create(root+"/"+hidden, nil, zk.FlagPersistent, zk.DigestACL(zk.PermAll, "other", "secret"))
	require.NoError(t, err)
	plant(t, conn, root+"/"+frozenKey, `{"format":1,"name":"jobs/Report","highest":946684800000000,"updated":"2000-01-01T00:00:00Z"}`)
	_, _, deleted, err := conn.ExistsW(root + "/" + frozenKey)
	require.NoError(t, err)
	store := newStore(t, conn, root, open)
	require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("new"), nothing))
	select {
	case e := <-deleted:
		assert.Equal(t, zk.EventNodeDeleted, e.Type)
	case <-time.After(time.Minute):
		t.Fatal("the idle node stays")
	}
	foreign := map[string]bool{}
	require.NoError(t, store.List(t.Context(), func(h guard.State) bool { foreign[h.Name] = h.Foreign; return true }))
	assert.Equal(t, map[string]bool{hidden: true}, foreign)
	exists, _, err := conn.Exists(root + "/other")
	require.NoError(t, err)
	assert.True(t, exists)
}

// The server answers a connection in order, so a request waits for all that a list has asked for before it.
func TestAListOfLargeValuesHoldsUpNoOtherRequest(t *testing.T) {
	const large = 100 << 10
	conn, wire := connect(t, sharedServer(t)), link.Start(t, sharedServer(t))
	root := newRoot(t, conn, open)
	for i := range 32 {
		plant(t, conn, fmt.Sprintf("%s/%040x", root, i), strings.Repeat("x", large))
	}
	wire.Throttle(1 << 20)
	slow := connect(t, wire.Addr())
	store, listed := newStore(t, slow, root, open), make(chan error, 1)
	go func() { listed <- store.List(t.Context(), func(guard.State) bool { return true }) }()
	received := func() int64 { _, _, n := wire.Counts(); return n }
	require.Eventually(t, func() bool { return received() > large }, time.Minute, time.Millisecond)
	before := received()
	_, _, err := slow.Exists(root)
	require.NoError(t, err)
	assert.Less(t, received()-before, int64(8*large), "the bytes that the server sent meanwhile")
	select {
	case <-listed:
		t.Error("the request waited for the whole list")
	default:
		assert.NoError(t, <-listed)
	}
}

// A page has 10 s, and cannot be cancelled.
func TestPagesOfLargeValuesAreShortAndLeaveNothingOut(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	var want, got []string
	for i := range 80 {
		want = append(want, fmt.Sprintf("%040x", i))
		plant(t, conn, root+"/"+want[i], strings.Repeat("x", i%4*20<<10))
	}
	backend := zkstore.NewBackend(conn, root, open)
	for cursor, more := "", true; more; more = cursor != "" {
		items, next, err := backend.List(t.Context(), cursor)
		require.NoError(t, err)
		require.NotEmpty(t, items)
		size := 0
		for _, item := range items {
			got, size = append(got, item.Key), size+len(item.Data)
		}
		assert.LessOrEqual(t, size, (64+60)<<10)
		cursor = next
	}
	assert.ElementsMatch(t, want, got)
}

// Each 16th new name used to start a list, which broke a connection that the program may share.
func TestAListThatExceedsTheClientsBufferBreaksTheConnectionOnce(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	var nodes []any
	for i := range 200 {
		nodes = append(nodes, &zk.CreateRequest{Path: fmt.Sprintf("%s/%040x", root, i), Acl: open})
	}
	_, err := conn.Multi(nodes...)
	require.NoError(t, err)
	var sessions atomic.Int64
	small, _, err := zk.Connect([]string{sharedServer(t)}, time.Minute, quiet, zk.WithMaxBufferSize(4<<10), zk.WithEventCallback(func(e zk.Event) {
		if e.State == zk.StateHasSession {
			sessions.Add(1)
		}
	}))
	require.NoError(t, err)
	t.Cleanup(small.Close)

	store := newStore(t, small, root, open)
	locks := newGuard(t, store)
	for i := range 64 {
		require.NoError(t, guard.Do(t.Context(), locks.Name("order", fmt.Sprint(i)), nothing))
	}
	assert.Equal(t, int64(2), sessions.Load())
	assert.Contains(t, fmt.Sprint(store.Diagnose(t.Context())), "zk.WithMaxBufferSize")
}

// setAll does what "setAcl -R" does in zkCli.sh.
func setAll(t *testing.T, conn *zk.Conn, node string, acl []zk.ACL) {
	children, _, err := conn.Children(node)
	require.NoError(t, err)
	_, err = conn.SetACL(node, acl, -1)
	require.NoError(t, err)
	for _, child := range children {
		setAll(t, conn, node+"/"+child, acl)
	}
}

func TestTheManualsStepsChangeOnePasswordAndKeepOtherUsers(t *testing.T) {
	old, rotated, other := zk.DigestACL(zk.PermAll, "shop", "old"), zk.DigestACL(zk.PermAll, "shop", "new"), zk.DigestACL(zk.PermAll, "billing", "b")
	admin := login(t, "billing:b")
	root := newRoot(t, admin, slices.Concat(old, other))
	use := func(credentials, name string, acl ...[]zk.ACL) error {
		locks := newGuard(t, newStore(t, login(t, credentials), root, slices.Concat(acl...)))
		return guard.Do(t.Context(), locks.Name(name), nothing)
	}
	require.NoError(t, use("shop:old", "first", old, other))
	require.NoError(t, use("shop:old", "second", old, rotated, other))
	setAll(t, admin, root, slices.Concat(old, rotated, other))
	require.NoError(t, use("shop:new", "third", rotated, other))
	setAll(t, admin, root, slices.Concat(rotated, other))
	for _, name := range []string{"first", "second", "third"} {
		require.NoError(t, use("shop:new", name, rotated, other))
		require.NoError(t, use("billing:b", name, rotated, other))
		require.ErrorContains(t, use("shop:old", name, old, other), "is denied")
	}
}

func TestEveryNodeGetsTheACL(t *testing.T) {
	acl := append(zk.DigestACL(zk.PermAll, "shop", "secret"), zk.DigestACL(zk.PermAll, "shop", "rotated")...)
	conn := login(t, "shop:secret")
	root := newRoot(t, conn, acl)
	for _, conn := range []*zk.Conn{conn, login(t, "shop:rotated")} {
		require.NoError(t, guard.Do(t.Context(), newGuard(t, newStore(t, conn, root, acl)).Name("jobs", "Report"), nothing))
	}
	node := root + "/" + frozenKey
	children, _, err := conn.Children(node)
	require.NoError(t, err)
	for _, path := range []string{root + "/clock", node, node + "/" + children[0]} {
		got, _, err := conn.GetACL(path)
		require.NoError(t, err)
		assert.ElementsMatch(t, acl, got, path)
	}
}

// The store never polls on a working watch, so only that can wake the waiter before the lease of an hour ends.
func TestAWatchWakesAWaiterThatSendsNothingMeanwhile(t *testing.T) {
	conn, wire := connect(t, sharedServer(t)), link.Start(t, sharedServer(t))
	root := newRoot(t, conn, open)
	holder, waiter := newStore(t, conn, root, open), newStore(t, connectFor(t, time.Minute, wire.Addr()), root, open)
	l, err := holder.Acquire(t.Context(), request("report", time.Hour))
	require.NoError(t, err)
	wanted := request("report", time.Hour)
	wanted.Queue = true
	_, err = waiter.Acquire(t.Context(), wanted)
	var held *guard.HeldError
	require.ErrorAs(t, err, &held)
	before, _, _ := wire.Counts()
	for quiet := time.After(3 * time.Second); quiet != nil; { // A store that polls would do so in this time.
		select {
		case <-held.Wake: // After a slow refusal the store corrects the time left.
		case <-quiet:
			quiet = nil
		}
	}
	after, _, _ := wire.Counts()
	assert.LessOrEqual(t, after-before, int64(2), "the requests of the waiter: its watch, and perhaps the time")

	require.NoError(t, holder.Release(t.Context(), l))
	select {
	case <-held.Wake:
	case <-time.After(time.Minute):
		t.Fatal("the waiter was not woken")
	}
}

func TestALockOutlastsItsSession(t *testing.T) {
	conn, gone := connect(t, sharedServer(t)), connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	_, err := newStore(t, gone, root, open).Acquire(t.Context(), request("report", time.Hour))
	require.NoError(t, err)
	gone.Close()
	_, err = newStore(t, conn, root, open).Acquire(t.Context(), request("report", time.Hour))
	assert.ErrorIs(t, err, guard.ErrHeld)
}

// Curator's InterProcessMutex is the same recipe as zk.NewLock.
func TestTheUsualRecipeIsNotExcluded(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	assert.NoError(t, guard.Do(t.Context(), newGuard(t, newStore(t, conn, root, open)).Name("report"), func(context.Context) error {
		return zk.NewLock(conn, root+"/report", open).Lock()
	}))
}

func TestAddressNamesTheServerAndTheRoot(t *testing.T) {
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	assert.Equal(t, fmt.Sprint(sharedServer(t), root), newStore(t, conn, root, open).Address())
}
