package etcdstore

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
)

// grant is what a Store remembers about an owner that got its name.
//
// The owner proves that it holds the name by its key, or else by a reservation. A reservation is the
// name's hold key with the field Reserved, written by a renewal for longer than the key's etcd lease.
// Moving the owner's key to a long etcd lease would not do: each new leader restarts leases, so a dead
// holder could block the name for ever.
type grant struct {
	entry
	name           string
	inheritedLease clientv3.LeaseID // It is the lease of an earlier holder's hold key, which had ended but still existed at the grant.
	outdated       atomic.Bool      // The stored entry may differ from this one, so the next renewal writes it.

	mu          sync.Mutex
	holdLeases  []expiry // They were granted for the hold key, the newest last.
	savedLeases []expiry // A write of the saved value may have left them without a key.
}

// grantOf returns the key and the grant of l, or no grant if l's owner did not get l's name.
func (s *Store) grantOf(l guard.Lease) (*ownerKey, *grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own := s.ownerKeys[l.Owner]; own != nil && own.name == l.Name {
		return own, own.grant.Load()
	}
	return nil, nil
}

// hasKey is true while the owner's key exists.
//
// Exclusion: a later owner may get the very same key, but not with the same create revision.
func (g *grant) hasKey() []clientv3.Cmp {
	return []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(g.key), "=", g.createRevision)}
}

// hasReservation is true while the hold key is g's reservation. etcd compares values bytewise, so two
// comparisons test for a prefix.
//
// Exclusion: the token tells g's reservation from that of a later holder.
func (g *grant) hasReservation() []clientv3.Cmp {
	prefix := fmt.Sprintf(`{"Reserved":true,"Token":%s,`, encode(g.token))
	return []clientv3.Cmp{
		clientv3.Compare(clientv3.Value(holdKey(g.name)), ">", prefix),
		clientv3.Compare(clientv3.Value(holdKey(g.name)), "<", clientv3.GetPrefixRangeEnd(prefix)),
	}
}

// reservedBy reports whether g, which may be nil, has a reservation that has not run out.
func (snap snapshot) reservedBy(g *grant) bool {
	return g != nil && snap.hold.Reserved && snap.hold.Token == g.token && time.Now().Before(snap.hold.Until)
}

// sameHold is true while the hold key is as snap shows it.
func (snap snapshot) sameHold() clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(holdKey(snap.name)), "=", snap.hold.modRevision)
}

// putHold returns the operation that writes h as g's cool-down or reservation.
func (s *Store) putHold(ctx context.Context, g *grant, h hold) (clientv3.Op, error) {
	var last expiry
	g.mu.Lock()
	g.holdLeases = slices.DeleteFunc(g.holdLeases, func(e expiry) bool { return time.Now().After(e.ends) })
	if n := len(g.holdLeases); n > 0 {
		last = g.holdLeases[n-1]
	}
	g.mu.Unlock()
	e, err := s.expiryFor(ctx, last, time.Until(h.Until))
	if err != nil {
		return clientv3.Op{}, err
	}
	if e.id != last.id {
		g.mu.Lock()
		g.holdLeases = append(g.holdLeases, e)
		g.mu.Unlock()
	}
	h.Token, h.Label, h.Since = g.token, g.Label, g.Since
	return clientv3.OpPut(holdKey(g.name), encode(h), clientv3.WithLease(e.id)), nil
}

// revokeLeftovers revokes the etcd leases that g has left without a key. The grant must be over in snap, so
// that no delayed request can put them to use.
func (s *Store) revokeLeftovers(ctx context.Context, g *grant, snap snapshot) {
	g.mu.Lock()
	holds, saves := g.holdLeases, g.savedLeases
	g.holdLeases, g.savedLeases = nil, nil
	g.mu.Unlock()
	s.revokeUnused(ctx, holds, snap.hold.leaseID)
	if g.inheritedLease != snap.hold.leaseID {
		s.revokeEmptied(ctx, g.inheritedLease)
	}
	if len(saves) == 0 {
		return
	}
	if stored, _, err := s.readSaved(ctx, g.name, nil); err == nil {
		s.revokeUnused(ctx, saves, stored.leaseID)
	}
}
