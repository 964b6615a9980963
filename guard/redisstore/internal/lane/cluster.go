package lane

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

// route is the node that a request goes to, and whether an ASK redirection led there.
type route struct {
	node   *redis.Client
	asking bool
}

// sendToNodes sends a batch through the clients of the nodes and follows redirections. The
// Cluster client's own pipeline would send WAIT, which has no key, to a random node.
func (l *lane) sendToNodes(ctx context.Context, cluster *redis.ClusterClient, batch []*Request) {
	routes := map[route][]*Request{}
	for _, q := range batch {
		node, err := cluster.MasterForKey(ctx, q.values[3].(string))
		if err != nil { // The client cannot learn the slots, so the other requests would fail too.
			failUnanswered(batch, err)
			return
		}
		to := route{node: node}
		routes[to] = append(routes[to], q)
	}
	for hops := 0; len(routes) > 0; hops++ {
		for to, requests := range routes {
			l.pipeline(ctx, to.node.Pipeline(), requests, to.asking)
		}
		if hops >= cluster.Options().MaxRedirects {
			break
		}
		routes = redirect(ctx, cluster, batch)
	}
	if slices.ContainsFunc(batch, unconfirmed) { // The node may have been replaced.
		cluster.ReloadState(ctx)
	}
}

// redirect returns new routes for the requests that were answered with MOVED or ASK. A request
// keeps its error if the client does not know the target, which then owns no slot yet.
func redirect(ctx context.Context, cluster *redis.ClusterClient, batch []*Request) map[route][]*Request {
	var nodes map[string]*redis.Client
	routes := map[route][]*Request{}
	for _, q := range batch {
		if q.cmd.Err() == nil || q.cmd.Val() != "" {
			continue
		}
		addr, asking := redis.IsAskError(q.cmd.Err())
		if !asking {
			addr, _ = redis.IsMovedError(q.cmd.Err())
		}
		if addr != "" && nodes == nil {
			nodes = reloadNodes(ctx, cluster)
		}
		if to := (route{nodes[Canonical(addr)], asking}); to.node != nil {
			q.cmd.SetErr(nil)
			routes[to] = append(routes[to], q)
		}
	}
	return routes
}

// reloadNodes updates the client's map of slots and returns its nodes by [Canonical] address.
func reloadNodes(ctx context.Context, cluster *redis.ClusterClient) map[string]*redis.Client {
	var mu sync.Mutex
	nodes := map[string]*redis.Client{}
	_ = cluster.ForEachShard(ctx, func(_ context.Context, node *redis.Client) error { // After an error no node is known.
		mu.Lock()
		defer mu.Unlock()
		nodes[Canonical(node.Options().Addr)] = node
		return nil
	})
	return nodes
}

// Canonical returns one spelling of host:port for comparisons. Redis writes an IPv6 address in a
// redirection without brackets, and go-redis writes it with them.
func Canonical(addr string) string {
	host, port, hasPort := strings.CutLast(addr, ":")
	if !hasPort {
		return addr
	}
	host = strings.Trim(host, "[]")
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	return net.JoinHostPort(strings.ToLower(host), port)
}
