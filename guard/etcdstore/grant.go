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
// name's rest key with the field Reserved, written by a renewal for longer than the key's etcd lease.
// Moving the owner's key to a long etcd lease would not do: each new leader restarts leases, so a dead
// holder could block the name for ever.
type grant struct {
	entry
	name      string
	inherited clientv3.LeaseID // It is the lease of an earlier holder's rest key, which had ended but still existed at the grant.
	outdated  atomic.Bool      // The stored entry may differ from this one, so the next renewal writes it.

	mu          sync.Mutex
	restLeases  []expiry // They were granted for the rest key, the newest last.
	savedLeases []expiry // A write of the saved value may have left them without a key.
}

// grantOf returns the place and the grant of l, or no grant if l's owner did not get l's name.
func (s *Store) grantOf(l guard.Lease) (*place, *grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.places[l.Owner]; p != nil && p.name == l.Name {
		return p, p.grant.Load()
	}
	return nil, nil
}

// hasKey is true while the owner's key exists. A later owner may use a key of the same name.
func (g *grant) hasKey() []clientv3.Cmp {
	return []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(g.key), "=", g.revision)}
}

// hasReservation is true while the rest key is g's reservation. etcd compares values bytewise, so two
// comparisons test for a prefix.
func (g *grant) hasReservation() []clientv3.Cmp {
	prefix := fmt.Sprintf(`{"Reserved":true,"Token":%s,`, encode(g.token))
	return []clientv3.Cmp{
		clientv3.Compare(clientv3.Value(restKey(g.name)), ">", prefix),
		clientv3.Compare(clientv3.Value(restKey(g.name)), "<", clientv3.GetPrefixRangeEnd(prefix)),
	}
}

// reservedBy reports whether g, which may be nil, has a reservation that has not run out.
func (v view) reservedBy(g *grant) bool {
	return g != nil && v.rest.Reserved && v.rest.Token == g.token && time.Now().Before(v.rest.Until)
}

// sameRest is true while the rest key is as v shows it.
func (v view) sameRest() clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(restKey(v.name)), "=", v.rest.revision)
}

// putRest returns the operation that writes r as g's cool-down or reservation.
func (s *Store) putRest(ctx context.Context, g *grant, r rest) (clientv3.Op, error) {
	var last expiry
	g.mu.Lock()
	g.restLeases = slices.DeleteFunc(g.restLeases, func(e expiry) bool { return time.Now().After(e.ends) })
	if n := len(g.restLeases); n > 0 {
		last = g.restLeases[n-1]
	}
	g.mu.Unlock()
	e, err := s.expiryFor(ctx, last, time.Until(r.Until))
	if err != nil {
		return clientv3.Op{}, err
	}
	if e.id != last.id {
		g.mu.Lock()
		g.restLeases = append(g.restLeases, e)
		g.mu.Unlock()
	}
	r.Token, r.Label, r.Since = g.token, g.Label, g.Since
	return clientv3.OpPut(restKey(g.name), encode(r), clientv3.WithLease(e.id)), nil
}

// cleanUp revokes the etcd leases that g has left without a key. The grant must be over in now, so
// that no delayed request can put them to use.
func (s *Store) cleanUp(ctx context.Context, g *grant, now view) {
	g.mu.Lock()
	rests, saves := g.restLeases, g.savedLeases
	g.restLeases, g.savedLeases = nil, nil
	g.mu.Unlock()
	s.revokeUnused(ctx, rests, now.rest.leaseID)
	if g.inherited != now.rest.leaseID {
		s.revokeEmptied(ctx, g.inherited)
	}
	if len(saves) == 0 {
		return
	}
	if stored, _, err := s.readSaved(ctx, g.name, nil); err == nil {
		s.revokeUnused(ctx, saves, stored.leaseID)
	}
}
