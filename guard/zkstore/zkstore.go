package zkstore

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
)

const defaultSkew = time.Second

type locks = casstore.Store

// Store keeps locks below one node. It is a [guard.Store], [guard.Inspector], [guard.Saver],
// [guard.JobLister] and [guard.Checker]. All methods may be called concurrently.
type Store struct {
	*locks
	ownConn *zk.Conn // It is nil unless [Open] has made the connection.
}

// Option changes a setting of [Open] or [New].
type Option func(*settings)

type settings struct {
	skew   time.Duration
	logins *login // It is nil without [Digest].
}

func newSettings(opts []Option) settings {
	s := settings{skew: defaultSkew}
	for _, opt := range opts {
		if opt != nil {
			opt(&s)
		}
	}
	return s
}

// Skew states how far the clocks of the ensemble's members can differ. A dead holder's name stays taken for
// that much longer than its lease. The default is 1 s, and 0 suits a single server. More than 10 s is refused.
func Skew(d time.Duration) Option { return func(s *settings) { s.skew = d } }

// New is [Open] for a connection of your own, such as one with TLS, or for an ACL with several users. It sends nothing
// yet. Its error matches [guard.ErrInvalid].
//
// ZooKeeper does not pass a node's ACL on to its children, so the Store gives acl to each node that it creates.
// That must let every process that shares the locks read, write, create and delete.
//
// The connection may be shared, and stays yours to close. It needs [FollowDNS] and [LimitHandshake], or a failover can cost
// holders their locks.
func New(conn *zk.Conn, root string, acl []zk.ACL, opts ...Option) (*Store, error) {
	s := newSettings(opts)
	switch {
	case conn == nil:
		return nil, fmt.Errorf("%w: zkstore: the connection is nil", guard.ErrInvalid)
	case s.logins != nil:
		return nil, fmt.Errorf("%w: zkstore: Digest is an option of Open; with New, call AddAuth on the connection", guard.ErrInvalid)
	}
	return newStore(&backend{conn: conn, root: root, acl: slices.Clone(acl)}, s)
}

// newStore checks the settings. It does not use the backend's connection yet.
func newStore(b *backend, s settings) (*Store, error) {
	const needed = zk.PermRead | zk.PermWrite | zk.PermCreate | zk.PermDelete
	var granted int32
	for _, entry := range b.acl {
		granted |= entry.Perms
	}
	switch root := b.root; {
	case root == "/", !path.IsAbs(root), path.Clean(root) != root, strings.ContainsFunc(root, forbidden):
		return nil, fmt.Errorf("%w: zkstore: the root %q is no path such as /holdfast", guard.ErrInvalid, root)
	case granted&needed != needed:
		return nil, fmt.Errorf("%w: zkstore: the ACL must allow reading, writing, creating and deleting, as zk.AuthACL(zk.PermAll) does", guard.ErrInvalid)
	}
	store, err := casstore.New(b, casstore.Skew(s.skew))
	if err != nil {
		return nil, err
	}
	return &Store{locks: store}, nil
}

// forbidden reports the characters that ZooKeeper refuses in a path.
//
// Source: https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkDataModel
func forbidden(r rune) bool { return unicode.IsControl(r) || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0 }

// Close gives a running clean-up of idle nodes a second to finish, ends all requests, and closes the connection that
// [Open] has made. Close the Guard first, since it releases its locks, and a connection of your own afterwards.
func (s *Store) Close() error {
	if s.ownConn != nil {
		defer s.ownConn.Close()
	}
	return s.locks.Close()
}
