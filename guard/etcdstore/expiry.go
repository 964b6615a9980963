package etcdstore

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// expiry is an etcd lease that is never renewed and removes one key. It only cleans up: a new leader
// counts it from the start, so the key's value says when the key ceases to count, and a [sweeper] revokes it if it is overdue.
type expiry struct {
	id   clientv3.LeaseID
	ends time.Time // at the earliest, by the wall clock
}

// expiryFor returns an expiry that lasts for d and not much longer. It is old if that fits.
//
// Exclusion: an expiry that ended sooner would delete a reservation that still runs.
func (s *Store) expiryFor(ctx context.Context, old expiry, d time.Duration) (expiry, error) {
	if left := time.Until(old.ends); old.id != 0 && left >= d && left <= d+d/8+3*time.Second {
		return old, nil
	}
	if old.id != 0 { // The key is written repeatedly, so leave room for the next writes.
		d += d / 16
	}
	seconds := inSeconds(d) + 1
	ends := time.Now().Round(0).Add(time.Duration(seconds) * time.Second)
	granted, err := s.grantLease(ctx, seconds)
	if err != nil {
		return expiry{}, s.explain(ctx, &s.locks.write, err)
	}
	s.sweepIfDue()
	return expiry{granted.ID, ends}, nil
}

// revokeUnused revokes all but the one in use. One that it fails to revoke runs out.
func (s *Store) revokeUnused(ctx context.Context, all []expiry, inUse clientv3.LeaseID) {
	for _, e := range all {
		if e.id != inUse && time.Now().Before(e.ends) {
			_ = s.revokeLease(ctx, &etcdLease{id: e.id})
		}
	}
}

// revokeEmptied revokes the expiry of a hold key that this Store has deleted or replaced. No sweep would find it without its
// key, and with frequent elections it would never run out. The id may be clientv3.NoLease.
func (s *Store) revokeEmptied(ctx context.Context, id clientv3.LeaseID) {
	if id != clientv3.NoLease {
		_ = s.revokeLease(ctx, &etcdLease{id: id}) // It holds no data, so a failure must not fail the call.
	}
}
