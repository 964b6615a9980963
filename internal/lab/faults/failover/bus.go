package failover

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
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
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() }) // Its connections end with the servers.
		go b.accept(l, int64(n.Port()))
		port := l.Addr().(*net.TCPAddr).Port
		n.set("cluster-announce-bus-port", port)
		announced = append(announced, fmt.Sprintf("%s@%d", n.Addr(), port))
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

func (b *bus) accept(l net.Listener, to int64) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go b.relay(conn, to)
	}
}

func (b *bus) relay(in net.Conn, to int64) {
	defer in.Close()
	// A message begins with a signature (4 bytes), its length (4), a version (2) and the sender's port (2).
	r := bufio.NewReader(in)
	header, err := r.Peek(12)
	if err != nil {
		return
	}
	from := int64(binary.BigEndian.Uint16(header[10:]))
	if b.cut(from, to) {
		return
	}
	out, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", to+10000))
	if err != nil {
		return
	}
	go b.forward(in, out, from, to)
	b.forward(out, r, from, to)
}

func (b *bus) forward(dst io.WriteCloser, src io.Reader, from, to int64) {
	defer dst.Close()
	buf := make([]byte, 4096)
	for {
		n, err := src.Read(buf)
		if err != nil || b.cut(from, to) {
			return
		}
		if _, err := dst.Write(buf[:n]); err != nil {
			return
		}
	}
}

func (b *bus) cut(from, to int64) bool {
	port := b.isolated.Load()
	return port == from || port == to
}
