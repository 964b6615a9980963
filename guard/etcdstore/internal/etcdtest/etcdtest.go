// Package etcdtest gives tests clusters of a real etcd, and clients of them.
package etcdtest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// patience is ample: a node answers within a second or two on an idle machine.
const patience = time.Minute

// Node is one server.
type Node struct {
	URL string

	t      testing.TB
	server *proc.Server
}

// Start runs a cluster of n nodes for the rest of the test. Each serves clients on a socket in its
// own folder. The flags are passed to each node, and override the defaults.
func Start(t testing.TB, n int, flags ...string) []*Node {
	t.Helper()
	return start(t, n, func(_ int, peer string) string { return peer }, flags)
}

// start calls advertise with the URL at which each node listens for the others, and tells them the result.
func start(t testing.TB, n int, advertise func(index int, peer string) string, flags []string) []*Node {
	t.Helper()
	peers, advertised, cluster := make([]string, n), make([]string, n), make([]string, n)
	for i := range n {
		peers[i] = newPeerURL(t)
		advertised[i] = advertise(i, peers[i])
		cluster[i] = fmt.Sprintf("node%d=%s", i, advertised[i])
	}
	specs := make([]proc.Spec, n)
	for i, peer := range peers {
		specs[i] = nodeSpec(i, cluster, peer, advertised[i], flags)
	}
	servers, err := proc.StartAll(specs...) // Each needs the others to become ready.
	proc.Check(t, err)
	nodes := make([]*Node, n)
	for i, s := range servers {
		t.Cleanup(s.Close)
		nodes[i] = newNode(t, i, s)
	}
	return nodes
}

// AddLearner starts a further member of the cluster of voters, which stays a learner.
func AddLearner(t testing.TB, voters []*Node, flags ...string) *Node {
	t.Helper()
	index, peer := len(voters), newPeerURL(t)
	added, err := Client(t, voters...).MemberAddAsLearner(t.Context(), []string{peer})
	proc.Check(t, err)
	var cluster []string
	for _, m := range added.Members {
		cluster = append(cluster, cmp.Or(m.GetName(), fmt.Sprint("node", index))+"="+m.GetPeerURLs()[0])
	}
	flags = append([]string{"--initial-cluster-state", "existing"}, flags...)
	return newNode(t, index, proc.Use(t, nodeSpec(index, cluster, peer, peer, flags)))
}

func newPeerURL(t testing.TB) string {
	port, err := proc.TakePort(false)
	proc.Check(t, err)
	t.Cleanup(func() { proc.GivePort(port) })
	return etcd.URL(port)
}

func nodeSpec(index int, cluster []string, peer, advertised string, flags []string) proc.Spec {
	spec := etcd.Spec(append([]string{
		"--name", fmt.Sprint("node", index), "--initial-cluster", strings.Join(cluster, ","),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", advertised,
		"--listen-client-urls", "unix://" + socket(index), "--advertise-client-urls", "unix://" + socket(index),
	}, flags...)...)
	spec.Stale = []string{socket(index)} // A node cannot listen on a socket that exists.
	return spec
}

func newNode(t testing.TB, index int, s *proc.Server) *Node {
	return &Node{URL: "unix://" + filepath.Join(s.Dir, socket(index)), t: t, server: s}
}

func socket(node int) string { return fmt.Sprint("client:", node) }

// TLSAddress returns the host and port of a node that was told to listen on https://127.0.0.1:0.
func (n *Node) TLSAddress() string {
	n.t.Helper()
	serving := regexp.MustCompile(`serving client traffic securely.*"address":"([^"]+)"`)
	for began := time.Now(); time.Since(began) < patience; time.Sleep(5 * time.Millisecond) {
		if found := serving.FindStringSubmatch(n.server.Log()); found != nil {
			return found[1]
		}
	}
	n.t.Fatalf("etcd does not serve TLS:\n%s", n.server.Log())
	return ""
}

// Kill ends the node at once.
func (n *Node) Kill() { n.server.Kill() }

// Freeze stops it until Thaw.
func (n *Node) Freeze() { proc.Check(n.t, n.server.Freeze()) }

// Thaw lets it go on.
func (n *Node) Thaw() { proc.Check(n.t, n.server.Thaw()) }

// Restart kills the node and starts it again.
func (n *Node) Restart() { proc.Check(n.t, n.server.Restart()) }

// Wipe does the same, and removes its data in between.
func (n *Node) Wipe() {
	n.Kill()
	proc.Check(n.t, os.RemoveAll(filepath.Join(n.server.Dir, etcd.DataDir)))
	n.Restart()
}

// Leader returns the node that leads the cluster, and the others.
func Leader(t testing.TB, nodes []*Node) (leader *Node, others []*Node) {
	t.Helper()
	c := Client(t, nodes...)
	for _, n := range nodes {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		status, err := c.Status(ctx, n.URL)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		if status.Leader == status.Header.GetMemberId() {
			leader = n
		} else {
			others = append(others, n)
		}
	}
	if leader == nil {
		t.Fatal("nobody leads")
	}
	return leader, others
}

// Client returns a new client of the nodes.
func Client(t testing.TB, nodes ...*Node) *clientv3.Client {
	t.Helper()
	var urls []string
	for _, n := range nodes {
		urls = append(urls, n.URL)
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: urls})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}
