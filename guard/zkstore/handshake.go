package zkstore

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

// slowDialLimit lets a dial repeat a lost first packet twice, which TCP usually does within 3 s.
const slowDialLimit = 3500 * time.Millisecond

// LimitHandshake returns a dialer for zk.WithDialer that leaves a server which accepts a connection and then
// says nothing, such as a frozen leader. It waits a third of the session timeout, and at least a second. By
// itself the client waits almost seven session timeouts, which costs most holders their locks. [Open] uses this dialer.
//
//	zk.Connect(servers, 10*time.Second, zk.WithDialer(zkstore.LimitHandshake(net.DialTimeout)))
//
// The client allows a dial one second, which can be too short with TLS or a tunnel. So the first dial gets
// 3.5 s, as does one that follows a slow dial. All others keep their second, so that a client with a fast link soon
// gets past a member whose machine is off.
func LimitHandshake(dial zk.Dialer) zk.Dialer {
	var needsMoreTime atomic.Bool
	needsMoreTime.Store(true) // With a single slow server, a short first dial would fail the program's AddAuth.
	return func(network, address string, timeout time.Duration) (net.Conn, error) {
		limit := timeout
		if needsMoreTime.Load() {
			limit = max(timeout, slowDialLimit)
		}
		began := time.Now()
		conn, err := dial(network, address, limit)
		// A dial that has used up the long limit is followed by a short one. Of two slow members in a row, one thus
		// gets the long limit. A majority always has two members in a row, since the client goes round its list.
		took := time.Since(began)
		needsMoreTime.Store(took >= timeout && took < slowDialLimit)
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
