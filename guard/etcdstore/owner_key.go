package etcdstore

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
)

// ownerKey is what a Store remembers about the key of an owner that holds a name or waits for it.
//
// The key is named after its first etcd lease, which no other owner gets meanwhile. A new key name for each owner would
// make reads slow, since etcd scans the names of deleted keys as well.
type ownerKey struct {
	*etcdLease
	name, key     string
	shared        bool
	replacedLease *etcdLease            // A long renewal of a permit has moved the key away from it.
	originalLease *etcdLease            // The key had it while the owner waited. It is nil unless it may be reused.
	grant         atomic.Pointer[grant] // It is nil until the owner gets the name.

	// Store.mu protects these.
	stopWaiting          context.CancelFunc // It ends the watch and the renewals of a waiter.
	hasUnansweredRequest bool               // Such a request may still arrive.
	isLeaseFreed         bool               // The etcd lease may serve another owner by now.
}

// waiterSeconds is the length of a waiter's etcd lease. A waiter that dies delays the next ones for that long,
// and not for its TTL. etcd has no shorter leases.
const waiterSeconds = 2

// abandonedFor is how long a Store refuses an abandoned owner, whose Acquire may be delayed inside this process.
const abandonedFor = time.Minute

// findOwner returns the owner's key, or nil if it has none. It ends the owner's wait.
func (s *Store) findOwner(owner string) *ownerKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.ownerKeys[owner]
	if own != nil {
		own.stopWaiting()
	}
	return own
}

// createKey adds r's owner to the queue if all of when is true, and otherwise returns no key. The key
// has an etcd lease of that many seconds.
func (s *Store) createKey(ctx context.Context, r guard.Request, seconds, epoch int64, when ...clientv3.Cmp) (*ownerKey, snapshot, error) {
	el, err := s.takeLease(ctx, seconds)
	if err != nil {
		return nil, snapshot{}, err
	}
	return s.createKeyWith(ctx, r, el, epoch, when...)
}

// createKeyWith is createKey with an etcd lease from [Store.takeLease].
func (s *Store) createKeyWith(ctx context.Context, r guard.Request, el *etcdLease, epoch int64, when ...clientv3.Cmp) (*ownerKey, snapshot, error) {
	key := prefixOf(r.Name) + strconv.FormatInt(int64(el.id), 16)
	own := &ownerKey{etcdLease: el, name: r.Name, shared: r.Places > 0, key: key, stopWaiting: func() {}}
	if !s.rememberOwner(r.Owner, own) {
		s.keepForReuse(el)
		return nil, snapshot{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	snap, created, err := s.changeAsOwner(ctx, own, when, own.put(r, epoch))
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		s.forgetOwner(r.Owner)
		return nil, snapshot{}, lost(guard.Lease{Request: r}, guard.LostGone)
	case err != nil:
		s.noteUnanswered(own)
	case !created:
		s.freeLease(ctx, r.Owner, own, true)
		own = nil
	}
	return own, snap, err
}

func (s *Store) forgetOwner(owner string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ownerKeys, owner)
}

// rememberOwner makes own the owner's key, unless the owner was abandoned.
func (s *Store) rememberOwner(owner string, own *ownerKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.abandoned.Has(owner) {
		return false
	}
	s.ownerKeys[owner] = own
	return true
}

// moveToLongerLease attaches a waiter's key to an etcd lease that lasts for r.TTL. The key keeps its position.
func (s *Store) moveToLongerLease(ctx context.Context, r guard.Request, own *ownerKey, epoch int64) (*ownerKey, snapshot, error) {
	el, err := s.takeLease(ctx, inSeconds(r.TTL))
	if err != nil {
		return nil, snapshot{}, err
	}
	s.mu.Lock()
	allWereAnswered := !own.hasUnansweredRequest
	own.hasUnansweredRequest = true // If an answer comes, longer replaces own.
	s.mu.Unlock()
	longer := &ownerKey{etcdLease: el, name: own.name, key: own.key, shared: own.shared, stopWaiting: func() {}}
	longer.grant.Store(own.grant.Load())
	if allWereAnswered {
		longer.originalLease = own.etcdLease
	}
	// Exclusion: a late move neither recreates the key, nor takes it from the etcd lease of a later move.
	same := clientv3.Compare(clientv3.LeaseValue(own.key), "=", own.id)
	snap, moved, err := s.changeAsOwner(ctx, own, []clientv3.Cmp{same}, longer.put(r, epoch))
	if err != nil {
		return nil, snapshot{}, err
	}
	if !moved { // The key has expired, or an unanswered request has moved it.
		s.keepForReuse(el)
		_ = s.abandonOwner(ctx, r.Owner)
		return nil, snapshot{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	if !s.rememberOwner(r.Owner, longer) {
		_ = s.revokeLease(ctx, el)
		return nil, snapshot{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	if !allWereAnswered {
		_ = s.revokeLease(ctx, own.etcdLease) // After a failure it expires.
	}
	return longer, snap, nil
}

// noteUnanswered records that a request about own may still arrive.
func (s *Store) noteUnanswered(own *ownerKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own.hasUnansweredRequest = true
}

// removeOwner deletes the owner's key and runs ops, if the owner still has its key or a reservation, and reports whether it had.
// Unless it fails, it then forgets the owner and frees its etcd leases.
func (s *Store) removeOwner(ctx context.Context, owner string, own *ownerKey, ops ...clientv3.Op) (snap snapshot, existed bool, err error) {
	snap, existed, err = s.deleteKey(ctx, own, ops)
	hadKey, g := existed, own.grant.Load()
	if err == nil && !hadKey && snap.reservedBy(g) {
		snap, existed, err = s.changeAndRead(ctx, own.name, g.hasReservation(), ops...)
	}
	if err != nil {
		s.noteUnanswered(own)
		return snap, false, err
	}
	if g != nil { // These etcd leases can last for a year, so they go first in case ctx ends.
		s.revokeLeftovers(ctx, g, snap)
	}
	s.freeLease(ctx, owner, own, hadKey)
	return snap, existed, nil
}

// freeLease forgets an owner that has no key, and either keeps its etcd leases for reuse or revokes the current one. isIntact
// means that the owner has deleted the key itself or never created it, so the etcd lease has not expired.
func (s *Store) freeLease(ctx context.Context, owner string, own *ownerKey, isIntact bool) {
	s.mu.Lock()
	delete(s.ownerKeys, owner)
	wasFreed := own.isLeaseFreed
	own.isLeaseFreed = true
	mayGetRequest := own.hasUnansweredRequest || s.abandoned.Has(owner)
	s.mu.Unlock()
	// Exclusion: an overlapping call may have passed the etcd lease on, and revoking it would delete the next owner's key.
	if wasFreed {
		return
	}
	// Exclusion: a late deletion or revocation would hit the next owner of the etcd lease.
	if mayGetRequest || !isIntact {
		_ = s.revokeLease(ctx, own.etcdLease) // After a failure it expires.
		return
	}
	s.keepForReuse(own.etcdLease)
	if own.originalLease != nil {
		s.keepForReuse(own.originalLease)
	}
}

// deleteHoldOps returns the operations that delete the owner's reservation. A shared holder has none, and must
// not delete the cool-down that another one has left.
func (own *ownerKey) deleteHoldOps() []clientv3.Op {
	if own.shared {
		return nil
	}
	return []clientv3.Op{clientv3.OpDelete(holdKey(own.name))}
}

// abandonOwner ends all that the owner has or may still get.
func (s *Store) abandonOwner(ctx context.Context, owner string) error {
	s.mu.Lock()
	s.abandoned.Put(owner, struct{}{}, abandonedFor)
	s.mu.Unlock()
	own := s.findOwner(owner)
	if own == nil {
		return nil
	}
	if own.grant.Load() != nil { // It may have a reservation.
		_, _, err := s.removeOwner(ctx, owner, own, own.deleteHoldOps()...)
		return err
	}
	if err := s.deleteKeyAndRevoke(ctx, own); err != nil {
		return err
	}
	s.forgetOwner(owner)
	return nil
}

// deleteKeyAndRevoke ends an owner without a grant. Revoking its etcd lease deletes the key, and makes a late write fail.
func (s *Store) deleteKeyAndRevoke(ctx context.Context, own *ownerKey) error {
	s.mu.Lock()
	hasUnansweredRequest := own.hasUnansweredRequest
	s.mu.Unlock()
	if hasUnansweredRequest { // That request may have moved the key to another etcd lease.
		if _, _, err := s.changeAndGet(ctx, own.name, own.key, nil, clientv3.OpDelete(own.key)); err != nil {
			return err
		}
	}
	return s.revokeLease(ctx, own.etcdLease)
}

// renewKey renews the etcd lease of own, and makes the changes if the key still exists. It needs l only for its error.
func (s *Store) renewKey(ctx context.Context, l guard.Lease, own *ownerKey, changes ...clientv3.Op) (snap snapshot, hasKey bool, err error) {
	err = s.renewLease(ctx, own.etcdLease)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return snapshot{}, false, lost(l, guard.LostGone)
	}
	if err == nil {
		snap, hasKey, err = s.changeAsOwner(ctx, own, own.exists(), changes...)
	}
	if err != nil {
		s.noteUnanswered(own)
	}
	return snap, hasKey, err
}
