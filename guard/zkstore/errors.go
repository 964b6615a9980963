package zkstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

// except drops an error that is an answer.
func except(err, answer error) error {
	if errors.Is(err, answer) {
		return nil
	}
	return err
}

// explain says what to do about the failure of a request for a child of the root.
func (b *backend) explain(err error, child string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, zk.ErrNoNode):
		return fmt.Errorf("%w: zkstore: the root %s does not exist; create it: %w", casstore.ErrSetup, b.root, err)
	case errors.Is(err, zk.ErrNoAuth):
		return fmt.Errorf("%w: zkstore: access to %s is denied; check the user and password of AddAuth, and the ACLs of the root and its children: %w",
			casstore.ErrSetup, path.Join(b.root, child), err)
	case errors.Is(err, zk.ErrInvalidACL):
		return fmt.Errorf("%w: zkstore: the server refuses the ACL; zk.AuthACL needs AddAuth first: %w", casstore.ErrSetup, err)
	}
	return fmt.Errorf("zkstore: %w", err)
}

// sessionWait is how long a request waits for a session before it asks why there is none. Both together
// fit into the second that a Try has.
const sessionWait = 300 * time.Millisecond

// awaitSession fails only on a read-only server. That drops this client without a reason, so the
// store has to ask for that on a connection of its own.
func (b *backend) awaitSession(ctx context.Context) error {
	for limit := time.Now().Add(sessionWait); b.conn.State() != zk.StateHasSession; time.Sleep(5 * time.Millisecond) {
		if time.Now().Before(limit) {
			continue
		}
		if server := b.conn.Server(); isReadOnly(ctx, server) {
			return fmt.Errorf("zkstore: the server %s is read-only, since it cannot reach a majority of its ensemble", server)
		}
		break
	}
	return nil
}

// isReadOnly sends the command isro, which a server allows whenever it may become read-only.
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
