package zkstore

import (
	"net"
	"time"

	"github.com/go-zookeeper/zk"
)

// LimitHandshake returns a dialer for zk.WithDialer that leaves a server which accepts a connection and then
// says nothing, such as a frozen leader. It waits a third of the session timeout, and at least a second. By
// itself the client waits almost seven session timeouts, which costs most holders their locks.
//
//	zk.Connect(servers, 10*time.Second, zk.WithDialer(zkstore.LimitHandshake(net.DialTimeout)))
func LimitHandshake(dial zk.Dialer) zk.Dialer {
	return func(network, address string, timeout time.Duration) (net.Conn, error) {
		conn, err := dial(network, address, timeout)
		if err != nil {
			return nil, err
		}
		return &impatient{Conn: conn}, nil
	}
}

// impatient shortens the first deadline of each kind, which the client sets for its handshake.
type impatient struct {
	net.Conn
	asked, answered bool
}

// SetWriteDeadline limits reads too, since TLS may shake hands in the first write.
func (c *impatient) SetWriteDeadline(deadline time.Time) error {
	if !c.asked && !deadline.IsZero() {
		c.asked = true
		return c.SetDeadline(shortened(deadline))
	}
	return c.Conn.SetWriteDeadline(deadline)
}

func (c *impatient) SetReadDeadline(deadline time.Time) error {
	if !c.answered && !deadline.IsZero() {
		c.answered, deadline = true, shortened(deadline)
	}
	return c.Conn.SetReadDeadline(deadline)
}

func shortened(deadline time.Time) time.Time {
	return time.Now().Add(max(time.Until(deadline)/20, time.Second))
}
