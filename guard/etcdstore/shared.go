package etcdstore

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
)

// admitted returns how many entries at the front of a queue may hold the name together.
//
// Exclusion: an exclusive owner is admitted only if its key is the oldest. A shared owner is admitted if all before it
// are shared and admitted, and are fewer than its permits. Keys only join at the end, so an owner stays admitted.
// An exclusive owner therefore needs to know nothing about permits, whichever release it runs.
func admitted(queue []entry) int {
	for i, e := range queue {
		if i >= e.Places {
			return max(i, 1)
		}
	}
	return len(queue)
}

// permits returns the shared holders.
func (snap snapshot) permits() []entry {
	isBlocked := snap.holdBlocksQueue()
	for i, e := range snap.queue[:snap.admitted] {
		if e.Places == 0 || isBlocked && e.Epoch == 0 { // A cool-down stops only those who still wait.
			return snap.queue[:i]
		}
	}
	return snap.queue[:snap.admitted]
}

// freePermits returns how many newcomers with that number of permits would be admitted.
func (snap snapshot) freePermits(permits int) int64 {
	if snap.holdBlocksQueue() || snap.admitted < len(snap.queue) || len(snap.queue) > 0 && snap.queue[0].Places == 0 {
		return 0
	}
	return int64(max(0, permits-len(snap.queue)))
}

func (own *ownerKey) hasPermit() bool { return own.shared && own.grant.Load() != nil }

// takePermit returns the key of r's owner, which is own if it has one. It returns nil if the owner
// has yet to join the queue. The snapshot comes from [Store.read].
func (s *Store) takePermit(ctx context.Context, r guard.Request, own *ownerKey, snap snapshot) (*ownerKey, snapshot, error) {
	var err error
	for own == nil && snap.freePermits(r.Places) > 0 {
		if snap.claims.Add(1) <= snap.freePermits(r.Places) {
			own, snap, err = s.createKey(ctx, r, inSeconds(r.TTL), snap.epoch)
		} else { // Other callers of this process are taking the free permits, so a write would be wasted.
			snap, err = s.read(ctx, r.Name, true)
		}
		if err != nil {
			return nil, snapshot{}, err
		}
	}
	if own != nil && own.seconds > waiterSeconds && !snap.isHolder(own) { // Others were faster, and a waiter must have a short etcd lease.
		_, _, err = s.removeOwner(ctx, r.Owner, own)
		own = nil
	}
	return own, snap, err
}

// renewPermit is Renew for a shared holder.
func (s *Store) renewPermit(ctx context.Context, l guard.Lease, own *ownerKey, g *grant) (guard.Lease, error) {
	// Exclusion: a late write must not move the key back to the shorter etcd lease.
	if own.replacedLease != nil {
		if err := s.revokeLease(ctx, own.replacedLease); err != nil {
			return guard.Lease{}, err
		}
	}
	for sent := time.Now(); ; {
		snap, _, err := s.renewGrant(ctx, l, own, g)
		switch {
		case err != nil:
			return guard.Lease{}, err
		case !snap.has(own):
			return guard.Lease{}, lost(l, guard.LostGone)
		case inSeconds(l.TTL) > own.seconds: // Exclusion: the key must outlast the lease.
			if err := s.lengthenPermit(ctx, l, own, snap.queue[snap.index(own)]); err != nil {
				return guard.Lease{}, err
			}
			return s.Renew(ctx, l)
		case s.confirmsRenewal(snap, own.etcdLease): // Exclusion: a new leader may have missed the renewal.
			l.Since, l.Until = sent, guard.Until(sent, l.TTL)
			return l, nil
		}
	}
}

// lengthenPermit moves a shared holder's key to an etcd lease of l.TTL, unless it has changed since e.
// A reservation would not do, because a name has only one.
func (s *Store) lengthenPermit(ctx context.Context, l guard.Lease, own *ownerKey, e entry) error {
	el, err := s.takeLease(ctx, inSeconds(l.TTL))
	if err != nil {
		return err
	}
	e.TTL = l.TTL
	longer := &ownerKey{
		etcdLease: el, name: own.name, key: own.key, shared: true,
		replacedLease: own.etcdLease, hasUnansweredRequest: true, stopWaiting: func() {},
	}
	longer.grant.Store(&grant{entry: e, name: own.name})
	// If no answer comes, the write of the next renewal undoes the move or prevents it.
	own.grant.Load().outdated.Store(true)
	s.noteUnanswered(own)
	_, moved, err := s.changeAsOwner(ctx, own, []clientv3.Cmp{e.unchanged()}, longer.write(e))
	if err != nil || moved && s.rememberOwner(l.Owner, longer) {
		return err
	}
	return s.revokeLease(ctx, el)
}

// breakPermit is Break for the shared holder e.
func (s *Store) breakPermit(ctx context.Context, name string, e entry) error {
	g := grant{entry: e}
	_, done, err := s.changeAndGet(ctx, name, e.key, g.hasKey(), clientv3.OpDelete(e.key))
	if err == nil && !done {
		return lost(guard.Lease{Name: name, Token: e.token}, guard.LostGone)
	}
	return err
}
