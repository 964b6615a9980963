package network_test

import (
	"bufio"
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// network is the links between the clients of one cell and their server.
type network struct {
	t       *testing.T
	clients [][]*link.Link // Each client has one link for each host.

	mu       sync.Mutex
	accepted int           // the number of connections so far
	stale    int           // Connections before this number end when their client uses them.
	login    time.Duration // A new connection passes nothing for this long.
	dialing  time.Duration // [network.dial] takes this long.

	lost sync.Map // Its keys are the addresses of the links to lost hosts, which never answer [network.dial].
}

// to returns the addresses of new links from one client to each of its hosts.
func (n *network) to(hosts ...string) (addresses []string) {
	links := make([]*link.Link, len(hosts))
	for i, host := range hosts {
		links[i] = link.StartWith(n.t, host, n.accept)
		addresses = append(addresses, links[i].Addr())
	}
	n.clients = append(n.clients, links)
	return addresses
}

// dial connects as a [net.Dialer] with this timeout does.
func (n *network) dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	n.mu.Lock()
	dialing := n.dialing
	n.mu.Unlock()
	if _, isLost := n.lost.Load(address); isLost {
		<-ctx.Done()
	}
	select {
	case <-time.After(dialing):
	case <-ctx.Done():
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// accept is the [link.Protocol] of all links.
func (n *network) accept(c *link.Conn) link.Step {
	n.mu.Lock()
	number, login := n.accepted, n.login
	n.accepted++
	n.mu.Unlock()
	select {
	case <-time.After(login):
	case <-n.t.Context().Done():
	}
	return func(d link.Direction, r *bufio.Reader) error {
		if _, err := r.Peek(1); err != nil {
			return err
		}
		if !n.isStale(number) {
			return c.Forward(d, r)
		}
		if d == link.ToServer {
			c.HangUp()
		}
		_, err := r.Discard(r.Buffered())
		return err
	}
}

func (n *network) isStale(number int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return number < n.stale
}

func (n *network) each(change func(*link.Link)) {
	for _, links := range n.clients {
		for _, l := range links {
			change(l)
		}
	}
}

// firstHosts returns the part of the network that leads to the first host of each client.
func (n *network) firstHosts() *network {
	part := &network{t: n.t}
	for _, links := range n.clients {
		part.clients = append(part.clients, links[:1])
	}
	return part
}

// after makes a change later. The cell does not end before it.
func (n *network) after(d time.Duration, change func()) {
	done := make(chan struct{})
	time.AfterFunc(d, func() {
		defer close(done)
		change()
	})
	n.t.Cleanup(func() { <-done })
}

// drop silences the present connections, as a gateway does that has lost its table.
func (n *network) drop() { n.each((*link.Link).Forget) }

// closeOnUse is drop with a gateway that ends a connection which it does not know.
func (n *network) closeOnUse() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stale = n.accepted
}

// delayLogins applies to the connections that are opened from now on.
func (n *network) delayLogins(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.login = d
}

// delayDials applies to the clients that connect with [network.dial].
func (n *network) delayDials(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dialing = d
}

// lose silences the host behind l for good, as if it had lost power.
func (n *network) lose(l *link.Link) {
	n.lost.Store(l.Addr(), nil)
	l.Stall()
}

// loseHost is [network.lose] for the host that has this position among those of each client.
func (n *network) loseHost(position int) {
	for _, links := range n.clients {
		n.lose(links[position])
	}
}

// loseHostInUse silences one host of each client for good. The others refuse new connections while they
// choose its successor.
func (n *network) loseHostInUse() {
	for _, links := range n.clients {
		lost := inUse(links)
		n.lose(lost)
		for _, other := range links {
			if other != lost {
				other.Refuse()
				n.after(failoverTime, other.Pass)
			}
		}
	}
}

// inUse returns the first of the links that has a connection, or else the first of all.
func inUse(links []*link.Link) *link.Link {
	for _, l := range links {
		if _, open := l.Connections(); open > 0 {
			return l
		}
	}
	return links[0]
}

func (n *network) refuseFor(d time.Duration) {
	n.each((*link.Link).Refuse)
	n.after(d, func() { n.each((*link.Link).Pass) })
}
