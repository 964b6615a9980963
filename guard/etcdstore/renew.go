package etcdstore

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Renew implements [guard.Store]. If l.TTL is longer than the one that was asked for first, the name
// is reserved for that long: it stays taken if this process ends, and stays this owner's through an
// outage. The end of a reservation goes by the clocks of the processes. A shared holder gets a
// longer etcd lease instead, and its Waiters stays as it was at the grant.
func (s *Store) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	own, g := s.grantOf(l)
	if g == nil {
		return guard.Lease{}, lost(l, guard.LostGone)
	}
	if own.shared {
		return s.renewPermit(ctx, l, own, g)
	}
	for sent := time.Now(); ; {
		snap, hasKey, err := s.renewGrant(ctx, l, own, g)
		if err != nil {
			return guard.Lease{}, err
		}
		// Exclusion: a new leader may have missed the renewal of the key, which is then repeated.
		done := !hasKey || s.confirmsRenewal(snap, own.etcdLease)
		// Exclusion: a reservation must cover the time that the key does not.
		if done && (!hasKey || inSeconds(l.TTL) > own.seconds) {
			if done, err = s.reserve(ctx, l, own, snap, hasKey, sent.Add(l.TTL)); err != nil {
				return guard.Lease{}, err
			}
		}
		if done {
			l.Since, l.Until = sent, guard.Until(sent, l.TTL)
			l.Waiters = len(snap.queue) > 1 || len(snap.queue) == 1 && !snap.has(own)
			return l, nil
		}
	}
}

// renewGrant renews the owner's key if it still has one. It returns [guard.ErrLost] if the owner has
// neither a key nor a reservation.
func (s *Store) renewGrant(ctx context.Context, l guard.Lease, own *ownerKey, g *grant) (snap snapshot, hasKey bool, err error) {
	var changes []clientv3.Op
	if g.outdated.Load() {
		changes = append(changes, own.write(g.entry))
	}
	reason := guard.LostForced // Nobody else deletes the key of an etcd lease that still exists.
	snap, hasKey, err = s.renewKey(ctx, l, own, changes...)
	if errors.Is(err, guard.ErrLost) {
		reason = guard.LostGone
		snap, err = s.read(ctx, l.Name, own.shared)
	}
	if err != nil {
		return snapshot{}, false, err
	}
	// Exclusion: a lease whose key and reservation are both over is never revived, since another holder may have come and gone.
	if !hasKey && !snap.reservedBy(g) {
		return snapshot{}, false, lost(l, reason)
	}
	g.outdated.Store(false)
	return snap, hasKey, nil
}

// reserve makes the owner's reservation last until the given time. It reports false if the name has changed since snap.
func (s *Store) reserve(ctx context.Context, l guard.Lease, own *ownerKey, snap snapshot, hasKey bool, until time.Time) (bool, error) {
	g := own.grant.Load()
	// OncePer asks for the same end each time, give or take scheduling. The tolerance is well within
	// the margin of guard.Until.
	if snap.reservedBy(g) && until.Sub(snap.hold.Until) <= min(l.TTL/500, 100*time.Millisecond) {
		return true, nil
	}
	put, err := s.putHold(ctx, g, hold{Reserved: true, Until: until, Trace: g.Trace})
	if err != nil {
		return false, err
	}
	// Exclusion: a late copy neither shortens a newer reservation, nor makes one after a successor has got the name.
	when := []clientv3.Cmp{snap.sameHold()}
	if hasKey {
		when = append(when, g.hasKey()...)
	}
	_, done, err := s.changeAndRead(ctx, l.Name, when, put)
	if done && !hasKey && !snap.reservedBy(g) { // It ran out meanwhile, so another owner may have come in.
		return false, lost(l, guard.LostGone)
	}
	return done, err
}
