package zkstore

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard/casstore"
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

// impatient shortens the first read deadline, which the client sets for the answer to its handshake.
type impatient struct {
	net.Conn
	greeted bool
}

func (c *impatient) SetReadDeadline(deadline time.Time) error {
	if !c.greeted && !deadline.IsZero() {
		c.greeted, deadline = true, time.Now().Add(max(time.Until(deadline)/20, time.Second))
	}
	return c.Conn.SetReadDeadline(deadline)
}

// sessionWait is how long a request waits for a session before it asks why there is none. Both together
// fit into the second that a Try has.
const sessionWait = 300 * time.Millisecond

// awaitSession names two reasons for having no session that the client does not. Otherwise the request may go on.
func awaitSession(ctx context.Context, conn *zk.Conn) error {
	closed := true // An open connection leaves that state at once, to dial again.
	for limit := time.Now().Add(sessionWait); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		state := conn.State()
		if state == zk.StateHasSession {
			return nil
		}
		closed = closed && state == zk.StateDisconnected
	}
	if closed && conn.State() == zk.StateDisconnected {
		return fmt.Errorf("%w: zkstore: the connection has been closed; close it only after the Guard and the store", casstore.ErrSetup)
	}
	if server := conn.Server(); isReadOnly(ctx, server) {
		return fmt.Errorf("zkstore: the server %s is read-only, since it cannot reach a majority of its ensemble", server)
	}
	return nil
}

// isReadOnly asks on a connection of its own, because a read-only server drops this client without a reason.
// A server allows the command isro whenever it may become read-only.
//
// Source: 4lw.commands.whitelist, https://zookeeper.apache.org/doc/current/zookeeperAdmin.html
func isReadOnly(ctx context.Context, server string) bool {
	conn, err := (&net.Dialer{Timeout: sessionWait}).DialContext(ctx, "tcp", server)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(sessionWait)) // A failure shows in the answer.
	_, _ = io.WriteString(conn, "isro")
	answer, _ := io.ReadAll(io.LimitReader(conn, 3))
	return string(answer) == "ro"
}
