package zkstore

import (
	"context"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

// DefaultSkew is that of [New].
const DefaultSkew = defaultSkew

// NewBackend returns the backend of a Store.
func NewBackend(conn *zk.Conn, root string, acl []zk.ACL) casstore.Backend {
	return &backend{conn: conn, root: root, acl: acl}
}

// FollowLookup is [FollowDNS] with another resolver.
func FollowLookup(lookup func(ctx context.Context, host string) ([]string, error)) zk.HostProvider {
	return &hosts{lookup: lookup}
}
