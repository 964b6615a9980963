package zkstore_test

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// network imitates DNS, and leads made-up addresses to links in front of a real server.
type network struct {
	mu      sync.Mutex
	names   map[string][]string
	links   map[string]*link.Link
	dnsDown bool
}

func newNetwork(names map[string][]string) *network {
	return &network{names: names, links: map[string]*link.Link{}}
}

func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// serve makes the shared server reachable at an address.
func (n *network) serve(t *testing.T, address string) *link.Link {
	wire := link.Start(t, sharedServer(t))
	n.change(func() { n.links[address] = wire })
	return wire
}

func (n *network) lookup(_ context.Context, host string) ([]string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch addresses, known := n.names[host]; {
	case net.ParseIP(host) != nil:
		return []string{host}, nil
	case n.dnsDown:
		return nil, &net.DNSError{Name: host, Err: "i/o timeout", IsTimeout: true}
	case !known:
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	default:
		return addresses, nil
	}
}

// dial tries only the first address of a name, as package net does if that one uses up the time.
func (n *network) dial(kind, server string, timeout time.Duration) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(server)
	addresses, err := n.lookup(context.Background(), host)
	if err != nil {
		return nil, err
	}
	var wire *link.Link
	n.change(func() { wire = n.links[addresses[0]] })
	if wire == nil {
		return nil, syscall.EHOSTUNREACH
	}
	return (&net.Dialer{Timeout: timeout}).DialContext(context.Background(), kind, wire.Addr())
}

// locks connects to all names, as the manual does.
func (n *network) locks(t *testing.T) *guard.Guard {
	conn, _, err := zk.Connect(slices.Collect(maps.Keys(n.names)), 30*time.Second, quiet,
		zk.WithHostProvider(zkstore.FollowLookup(n.lookup)), zk.WithDialer(zkstore.LimitHandshake(n.dial)))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	root := newRoot(t, connect(t, sharedServer(t)), open)
	return newGuard(t, newStore(t, conn, root, open), guard.Wait(20*time.Second))
}

func TestALockOutlastsAMoveOfAllServersToNewAddresses(t *testing.T) {
	t.Parallel()
	n := newNetwork(map[string][]string{"zk1": {"10.0.0.1"}, "zk2": {"10.0.0.2"}})
	old := []*link.Link{n.serve(t, "10.0.0.1"), n.serve(t, "10.0.0.2")}
	moved, locks := n.serve(t, "10.0.1.1"), n.locks(t)
	assert.NoError(t, guard.Do(t.Context(), locks.Name("held"), func(context.Context) error {
		n.change(func() { n.names = map[string][]string{"zk1": {"10.0.1.1"}} }) // The other pod is not back yet.
		for _, wire := range old {
			wire.Refuse()
			wire.Reset()
		}
		return guard.Do(t.Context(), locks.Name("other"), nothing)
	}))
	_, sent, _ := moved.Counts()
	assert.Positive(t, sent)
}

func TestEachAddressOfANameIsTried(t *testing.T) {
	t.Parallel()
	n := newNetwork(map[string][]string{"zk": {"10.0.0.1", "10.0.0.2", "10.0.0.3"}})
	n.serve(t, "10.0.0.3")
	assert.NoError(t, guard.Do(t.Context(), n.locks(t).Name("report"), nothing))
}

func TestTheClientReconnectsWhileDNSIsDown(t *testing.T) {
	t.Parallel()
	n := newNetwork(map[string][]string{"zk": {"10.0.0.1"}})
	wire := n.serve(t, "10.0.0.1")
	name := n.locks(t).Name("report")
	require.NoError(t, guard.Do(t.Context(), name, nothing))
	n.change(func() { n.dnsDown = true })
	wire.Reset()
	assert.NoError(t, guard.Do(t.Context(), name, nothing))
}

func TestAnErrorNamesTheServerToWhichTheClientHasMoved(t *testing.T) {
	t.Parallel()
	n := newNetwork(map[string][]string{"zk1": {"10.0.0.1"}, "zk2": {"10.0.0.2"}})
	first := n.serve(t, "10.0.0.1")
	conn, _, err := zk.Connect([]string{"zk1", "zk2"}, 30*time.Second, quiet, zk.WithHostProvider(zkstore.FollowLookup(n.lookup)), zk.WithDialer(n.dial))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	name := newGuard(t, newStore(t, conn, newRoot(t, conn, open), open)).Name("report")
	second := n.serve(t, "10.0.0.2")
	first.Refuse()
	first.Reset()
	require.NoError(t, guard.Do(t.Context(), name, nothing))

	second.Stall()
	defer second.Pass()
	err = guard.Do(t.Context(), name.Wait(time.Second), nothing)
	require.ErrorContains(t, err, "from zk2:2181/")
	assert.NotContains(t, err.Error(), "zk1")
}

// offers returns the next servers, with "pause" before one that begins a new round.
func offers(provider zk.HostProvider, count int) (servers []string) {
	for range count {
		server, pause := provider.Next()
		if pause {
			servers = append(servers, "pause")
		}
		servers = append(servers, server)
	}
	return servers
}

func TestARoundOffersTheNamesAndThenTheirAddresses(t *testing.T) {
	n := newNetwork(map[string][]string{"a": {"10.0.0.1"}})
	provider := zkstore.FollowLookup(n.lookup)
	require.NoError(t, provider.Init([]string{"a:1", "b:2", "10.0.0.3:3"}))
	assert.Equal(t, 3, provider.Len())
	assert.Equal(t, []string{"a:1", "b:2", "10.0.0.3:3", "10.0.0.1:1", "pause", "a:1", "b:2"}, offers(provider, 6))

	provider.Connected()
	n.change(func() { clear(n.names) })
	assert.Equal(t, []string{"10.0.0.3:3", "a:1", "b:2", "pause", "10.0.0.3:3"}, offers(provider, 4),
		"the server that was left comes last, and a name that is gone has no address")
}

func TestTheOnlyServerIsDialedAgainAfterAPause(t *testing.T) {
	provider := zkstore.FollowDNS()
	require.NoError(t, provider.Init([]string{"127.0.0.1:1"}))
	assert.Equal(t, []string{"127.0.0.1:1"}, offers(provider, 1))
	provider.Connected()
	assert.Equal(t, []string{"pause", "127.0.0.1:1"}, offers(provider, 1))
}

func TestConnectRefusesServersThatCannotWork(t *testing.T) {
	n := newNetwork(map[string][]string{"zk": {"10.0.0.1"}})
	for server, want := range map[string]string{
		"zk:2181/app":     "a path belongs in the root",
		"zk:2181,zk:2182": "is not one host:port",
		"typo":            "lookup typo: no such host",
	} {
		_, _, err := zk.Connect([]string{server}, time.Minute, quiet, zk.WithHostProvider(zkstore.FollowLookup(n.lookup)), zk.WithDialer(n.dial))
		assert.ErrorContains(t, err, want)
	}
}
