package failover

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Clients and replicas have an account of their own, so that Sentinels can be locked out separately.
const user, password = "app", "test"

var accountArgs = []string{"--user", user, "on", ">" + password, "~*", "&*", "+@all", "--masteruser", user, "--masterauth", password}

// coordinator is what differs between Sentinel and Cluster. It promotes nobody until it is asked
// to, so that a busy machine causes no failover.
type coordinator interface {
	// client returns a client that discovers the primary in the usual way.
	client() redis.UniversalClient
	// lateClient returns a client that relies on the node which primary returns.
	lateClient(primary func() *node) redis.UniversalClient
	// switchOver performs a planned failover.
	switchOver()
	// elect allows an automatic failover to one of the candidates, and waits for it.
	elect(candidates []*node)
	// isolate hides the first primary from those who monitor it, but not from clients.
	isolate() (undo func())
}

// deployment is a primary and its replicas, under a coordinator.
type deployment struct {
	coordinator
	t       testing.TB
	nodes   []*node              // The first one starts as the primary.
	primary atomic.Pointer[node] // It changes only when all replicas are back.
}

func deploy(t testing.TB, s Scenario) *deployment {
	d := &deployment{t: t}
	if s.Topology == Sentinel {
		d.coordinator, d.nodes = startSentinel(t, s)
	} else {
		d.coordinator, d.nodes = startCluster(t, s)
	}
	d.awaitReplicas()
	return d
}

// awaitReplicas waits until a node other than the last known primary is the primary of all others.
func (d *deployment) awaitReplicas() {
	await(d.t, "replication", func() error {
		var all string
		for _, n := range d.nodes {
			info := n.replication()
			if strings.Contains(info, "role:master") && strings.Count(info, "state=online") == len(d.nodes)-1 && n != d.primary.Load() {
				d.primary.Store(n)
				return nil
			}
			all = fmt.Sprintln(all, n.Addr(), info)
		}
		return errors.New(all)
	})
}

// node is a server with a connection for its operator.
type node struct {
	*redistest.Server
	t     testing.TB
	admin *redis.Client
}

func newNodes(t testing.TB, servers []*redistest.Server, edit ...func(*redis.Options)) (nodes []*node) {
	for _, s := range servers {
		nodes = append(nodes, &node{s, t, s.Client(t, edit...)})
	}
	return nodes
}

func logIn(o *redis.Options) { o.Username, o.Password = user, password }

// do repeats a command until the server accepts it.
func (n *node) do(args ...any) {
	await(n.t, fmt.Sprintf("%v on %s", args, n.Addr()), func() error { return n.admin.Do(n.t.Context(), args...).Err() })
}

func (n *node) set(setting string, value any) { n.do("CONFIG", "SET", setting, value) }

func (n *node) replication() string { return n.admin.Info(n.t.Context(), "replication").Val() }

// cutReplication disconnects a replica from its primary, and makes its reconnections fail.
func (n *node) cutReplication() (undo func()) {
	n.set("masterauth", "wrong")
	n.do("CLIENT", "KILL", "TYPE", "master")
	return func() { n.set("masterauth", password) }
}
