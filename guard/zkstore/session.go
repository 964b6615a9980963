package zkstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

// sessionWait is how long a request waits for a session before it asks why there is none. Both together
// fit into the second that a Try has.
const sessionWait = 300 * time.Millisecond

// session is the user's connection.
type session struct {
	conn *zk.Conn

	mu       sync.Mutex
	probed   time.Time
	readOnly error // what that probe has found
}

// awaitSession names two reasons for having no session that the client does not. Otherwise the request may go on.
func (s *session) awaitSession() error {
	disconnected := true // An open connection soon leaves that state, to dial again.
	for limit := time.Now().Add(sessionWait); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		state := s.conn.State()
		if state == zk.StateHasSession {
			return nil
		}
		disconnected = disconnected && state == zk.StateDisconnected
	}
	if disconnected && s.isClosed() {
		return fmt.Errorf("%w: zkstore: the connection has been closed; close it only after the Guard and the store", casstore.ErrSetup)
	}
	return s.probe()
}

// isClosed reports whether a disconnected client refuses a request at once. One that is still looking up
// its server queues it.
func (s *session) isClosed() bool {
	sent := time.Now()
	_, _, err := s.conn.Exists("/")
	return errors.Is(err, zk.ErrConnectionClosed) && time.Since(sent) < sessionWait
}

// probe asks once a second for all requests, since a server allows an address only 60 connections by default.
func (s *session) probe() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.probed) >= time.Second {
		s.readOnly = nil
		if server := s.conn.Server(); isReadOnly(server) {
			s.readOnly = fmt.Errorf("zkstore: the server %s is read-only, since it cannot reach a majority of its ensemble", server)
		}
		s.probed = time.Now()
	}
	return s.readOnly
}

// isReadOnly asks on a connection of its own, because a read-only server drops this client without a reason.
// A server allows the command isro whenever it may become read-only.
//
// Source: 4lw.commands.whitelist, https://zookeeper.apache.org/doc/current/zookeeperAdmin.html
func isReadOnly(server string) bool {
	conn, err := (&net.Dialer{Timeout: sessionWait}).DialContext(context.Background(), "tcp", server) // It serves many callers.
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(sessionWait)) // A failure shows in the answer.
	_, _ = io.WriteString(conn, "isro")
	answer, _ := io.ReadAll(io.LimitReader(conn, 3))
	return string(answer) == "ro"
}
