package failover

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// bus relays the connections between the nodes of a Cluster, so that one can be cut off both ways.
type bus struct {
	isolated atomic.Int64 // the client port of that node, or 0
}

// relayBus makes each node announce a relay as its bus port, and waits until all nodes use those.
func relayBus(t testing.TB, nodes []*node) *bus {
	b := new(bus)
	var announced []string
	for _, n := range nodes {
		relay := link.StartWith(t, fmt.Sprint("127.0.0.1:", n.Port()+10000), b.protocol(int64(n.Port())))
		_, port, _ := net.SplitHostPort(relay.Addr())
		n.set("cluster-announce-bus-port", port)
		announced = append(announced, fmt.Sprintf("%s@%s", n.Addr(), port))
	}
	for _, n := range nodes {
		await(t, "relaying the bus", func() error {
			known := n.admin.ClusterNodes(t.Context()).Val()
			for i, addr := range announced {
				if nodes[i] != n && !strings.Contains(known, addr) {
					return fmt.Errorf("no %s in %s", addr, known)
				}
			}
			return nil
		})
	}
	return b
}

// protocol ends a connection to a node as soon as it carries something from or to the isolated node.
func (b *bus) protocol(to int64) link.Protocol {
	return func(c *link.Conn) link.Step {
		var from atomic.Int64
		return func(d link.Direction, r *bufio.Reader) error {
			if d == link.ToServer && from.Load() == 0 {
				// A message begins with a signature (4 bytes), its length (4), a version (2) and the sender's port (2).
				header, err := r.Peek(12)
				if err != nil {
					return err
				}
				from.Store(int64(binary.BigEndian.Uint16(header[10:])))
			}
			if _, err := r.Peek(1); err == nil && b.cut(from.Load(), to) {
				c.HangUp()
			}
			return c.Forward(d, r)
		}
	}
}

func (b *bus) cut(from, to int64) bool {
	port := b.isolated.Load()
	return port == from || port == to
}
