package etcdtest

import (
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Cluster is three nodes that reach each other through proxies. Clients reach them directly.
type Cluster struct {
	Nodes []*Node

	t       testing.TB
	ids     []string // of the members, as they name themselves to each other
	proxies []*httptest.Server
	cutOff  sync.Map // Its keys are the index and the member id of each node that is cut off.
}

// StartCluster is like [Start] for three nodes that can be cut off from each other.
func StartCluster(t testing.TB, flags ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	c.Nodes = start(t, 3, c.startProxy, flags)
	client := Client(t, c.Nodes...)
	for _, node := range c.Nodes {
		status, err := client.Status(t.Context(), node.URL)
		require.NoError(t, err)
		c.ids = append(c.ids, strconv.FormatUint(status.Header.GetMemberId(), 16))
	}
	return c
}

// startProxy returns the URL at which the others reach the node with that index.
func (c *Cluster) startProxy(index int, peer string) string {
	target, err := url.Parse(peer)
	require.NoError(c.t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.FlushInterval, forward.ErrorLog, forward.Transport = -1, log.New(io.Discard, "", 0), &http.Transport{}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, to := c.cutOff.Load(index)
		_, from := c.cutOff.Load(r.Header.Get("X-Server-From"))
		if to || from {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	c.t.Cleanup(proxy.Close)
	c.proxies = append(c.proxies, proxy)
	return proxy.URL
}

// CutOff separates a node from the others, but not from clients. It returns when the node has noticed that.
func (c *Cluster) CutOff(node *Node) {
	c.t.Helper()
	index := slices.Index(c.Nodes, node)
	c.cutOff.Store(index, nil)
	c.cutOff.Store(c.ids[index], nil)
	for _, proxy := range c.proxies {
		proxy.CloseClientConnections()
	}
	node.AwaitLeader(false)
}

// Heal lets all nodes reach each other again.
func (c *Cluster) Heal() { c.cutOff.Clear() }

// AwaitLeader returns when the node has a leader, or when it has none.
func (n *Node) AwaitLeader(want bool) {
	n.t.Helper()
	kv, ctx := Client(n.t, n).KV, clientv3.WithRequireLeader(n.t.Context())
	require.Eventually(n.t, func() bool {
		// Unlike Status, this needs no login. The node checks for a leader before it checks the user.
		_, err := kv.Txn(ctx).Then(clientv3.OpGet("any", clientv3.WithSerializable())).Commit()
		hasLeader := !errors.Is(err, rpctypes.ErrNoLeader)
		return hasLeader == want
	}, patience, 50*time.Millisecond)
}
