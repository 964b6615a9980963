package zkstore

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard"
)

const (
	sessionTimeout = 10 * time.Second

	// loginWait outlasts an election, during which the client would fail a login at once.
	loginWait = 10 * time.Second
)

// login is an entry in a list of logins.
type login struct {
	user, password string
	next           *login
}

// Digest makes [Open] log in, and gives that user alone all rights to the nodes that the Store creates. While a password is
// being changed, pass one Digest for each password. [New] refuses the option.
func Digest(user, password string) Option {
	return func(s *settings) { s.logins = &login{user, password, s.logins} }
}

// Open returns a Store below root, a node that must exist and should serve nothing else. The Store has a connection of its own,
// with [FollowDNS], [LimitHandshake] and a session timeout of 10 s. The connection logs only errors, to zk.DefaultLogger.
//
// With [Digest], Open waits for 10 s for a server at which to log in, and then tries each at most once more. Without it, Open
// connects in the background, and everybody has all rights to the nodes that the Store creates.
//
// The error matches [guard.ErrInvalid] for a bad argument. It matches [guard.ErrUnavailable] if no server has an address, or
// if none has answered the login.
func Open(servers []string, root string, opts ...Option) (*Store, error) {
	s := newSettings(opts)
	if err := errors.Join(validateServers(servers), validateLogins(s.logins)); err != nil {
		return nil, fmt.Errorf("%w: %w", guard.ErrInvalid, err)
	}
	b := &backend{root: root, acl: zk.WorldACL(zk.PermAll)}
	if s.logins != nil {
		b.acl = zk.AuthACL(zk.PermAll)
	}
	store, err := newStore(b, s)
	if err != nil {
		return nil, err
	}
	b.conn, err = connect(servers, s.logins)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", guard.ErrUnavailable, err), store.Close())
	}
	store.ownConn = b.conn
	return store, nil
}

func validateServers(servers []string) error {
	if len(servers) == 0 {
		return errors.New("zkstore: the list of servers is empty")
	}
	for i, server := range zk.FormatServers(servers) { // It adds the default port.
		m, err := parseMember(server)
		if err != nil {
			return err
		}
		if m.host == "" || strings.ContainsAny(m.host, ", /") {
			return fmt.Errorf("zkstore: the server %q is not one host:port", servers[i])
		}
	}
	return nil
}

// validateLogins refuses an empty password, which usually comes from a variable that is not set. ZooKeeper would accept it.
func validateLogins(logins *login) error {
	for l := logins; l != nil; l = l.next {
		if l.user == "" || l.password == "" || strings.Contains(l.user, ":") {
			return errors.New("zkstore: Digest needs a user without a colon, and a password")
		}
	}
	return nil
}

func connect(servers []string, logins *login) (*zk.Conn, error) {
	conn, events, err := zk.Connect(servers, sessionTimeout,
		zk.WithHostProvider(FollowDNS()), zk.WithDialer(LimitHandshake(net.DialTimeout)), zk.WithLogInfo(false))
	if err != nil || logins == nil {
		return conn, err
	}
	awaitFirstSession(events)
	for l := logins; l != nil; l = l.next {
		if err := conn.AddAuth("digest", []byte(l.user+":"+l.password)); err != nil {
			conn.Close()
			return nil, fmt.Errorf("zkstore: no login at %s: %w", strings.Join(servers, ", "), err)
		}
	}
	return conn, nil
}

// awaitFirstSession returns when the client has a session, or after loginWait.
func awaitFirstSession(events <-chan zk.Event) {
	giveUp := time.After(loginWait)
	for {
		select {
		case event := <-events:
			if event.State == zk.StateHasSession {
				return
			}
		case <-giveUp:
			return
		}
	}
}
