package etcdstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Store keeps locks in one etcd cluster. All methods may be called concurrently.
type Store struct {
	client      *clientv3.Client
	closeClient func() error // It is nil unless [Open] has made the client.

	streams  streams
	watches  watches
	mismatch mismatch

	login         storekit.Access
	locks, values rights

	answerTime atomic.Int64 // see repeat
	streak     streak
	sweeper    sweeper
	revision   latestRevision
	serverFits atomic.Bool // see refuseOldServer

	puts, deletions batcher // They are apart because a full etcd still accepts deletions.

	mu         sync.Mutex
	ownerKeys  map[string]*ownerKey   // by owner
	idleLeases map[int64][]*etcdLease // These have no key. They are grouped by their seconds, the most recently used last.
	readers    map[string]*reader     // by name, while shared requests read it

	abandoned storekit.Expiring[struct{}] // owners that were abandoned a moment ago; it changes only under mu
}

// New returns a Store on a client of your own, such as that of an embedded etcd or one with a namespace. Otherwise use [Open].
// A client that connects over a network needs these settings of Open, or a short outage can cost holders their locks:
//
//	DialKeepAliveTime:    10 * time.Second,
//	DialKeepAliveTimeout: 3 * time.Second,
//	DialOptions:          []grpc.DialOption{etcdstore.LimitConnect(6 * time.Second)},
//
// New sends nothing. Close the Guard before the client, since it releases its locks.
func New(client *clientv3.Client) *Store {
	return &Store{
		client: client, streams: newStreams(), sweeper: sweeper{began: time.Now()},
		ownerKeys: map[string]*ownerKey{}, idleLeases: map[int64][]*etcdLease{}, readers: map[string]*reader{},
	}
}

func validate(r guard.Request) error {
	switch err := storekit.Validate(r); {
	case err != nil:
		return err
	case r.Floor > 0 && int64(r.Floor) > time.Now().Add(time.Hour).UnixMicro():
		return fmt.Errorf("%w: floor %d is more than 1h ahead", guard.ErrInvalid, r.Floor)
	case r.Grace:
		return fmt.Errorf("%w: etcdstore is no node of a redlock", guard.ErrUnsupported)
	}
	return nil
}

// Acquire implements [guard.Store]. It returns [guard.ErrUnsupported] if the server can end leases early, and if r.Grace is
// set, since the Store is no node of a redlock. An r.Floor above the next token raises the later tokens of all names.
func (s *Store) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := validate(r); err != nil {
		return guard.Lease{}, err
	}
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	sent := time.Now()
	own, snap, err := s.readOrTake(ctx, r, s.findOwner(r.Owner))
	if own == nil && errors.Is(err, guard.ErrUnavailable) { // An owner has an ownerKey before its first write is sent.
		return guard.Lease{}, storekit.NeverSent(err)
	}
	if err != nil {
		return guard.Lease{}, err
	}
	if own != nil && !snap.has(own) { // The key has expired, was broken, or was never created.
		if g := own.grant.Load(); snap.reservedBy(g) {
			return s.Renew(ctx, guard.Lease{Request: r, Token: g.token})
		}
		if _, _, err = s.removeOwner(ctx, r.Owner, own); err != nil {
			return guard.Lease{}, err
		}
		own = nil
	}
	if r.Places > 0 {
		own, snap, err = s.takePermit(ctx, r, own, snap)
	} else if _, taken := snap.holder(); own == nil && !taken {
		own, snap, err = s.createKey(ctx, r, inSeconds(r.TTL), snap.epoch, isFree(r.Name))
	}
	if err != nil {
		return guard.Lease{}, err
	}
	holder, taken := snap.holder()
	if own == nil && (!taken || r.Queue && holder.Value == "") {
		if own, snap, err = s.createKey(ctx, r, min(inSeconds(r.TTL), waiterSeconds), 0); err != nil {
			return guard.Lease{}, err
		}
	}
	return s.decide(ctx, r, own, snap, sent)
}

// decide grants or refuses r. If its owner has not joined the queue, own is nil.
func (s *Store) decide(ctx context.Context, r guard.Request, own *ownerKey, snap snapshot, sent time.Time) (guard.Lease, error) {
	holder, _ := snap.holder()
	if holder.Places > 0 { // Shared holders have no fencing token.
		holder.Token = 0
	}
	held := &guard.HeldError{State: holder}
	switch {
	case own == nil && s.abandoned.Has(r.Owner):
		return guard.Lease{}, lost(guard.Lease{Request: r}, guard.LostGone)
	case snap.isHolder(own):
		if !snap.hold.Reserved || !own.shared && snap.hold.Token == snap.queue[0].token {
			return s.completeGrant(ctx, r, own, snap, sent)
		}
		// Exclusion: while an earlier holder's expired reservation exists, its late requests can still extend it or save.
		// The deletion fails if such an extension comes first.
		snap, _, err := s.changeAsOwner(ctx, own, []clientv3.Cmp{snap.sameHold()}, clientv3.OpDelete(holdKey(r.Name)))
		if err != nil {
			return guard.Lease{}, err
		}
		return s.decide(ctx, r, own, snap, sent)
	case own != nil && r.Queue && holder.Value == "":
		held.Wake, held.Holders = s.wait(r.Owner, own, snap)
		return guard.Lease{}, held
	case own != nil:
		if _, _, err := s.removeOwner(ctx, r.Owner, own); err != nil {
			return guard.Lease{}, err
		}
	}
	if err := s.completeAge(ctx, snap, &held.State); err != nil {
		return guard.Lease{}, err
	}
	return guard.Lease{}, held
}

// completeGrant returns the lease of an owner that snap shows as a holder.
func (s *Store) completeGrant(ctx context.Context, r guard.Request, own *ownerKey, snap snapshot, sent time.Time) (guard.Lease, error) {
	var err error
	// Exclusion: the key must outlast the lease, and a waiter's etcd lease may be too short for that.
	if own.seconds < inSeconds(r.TTL) {
		epoch := snap.epoch
		if g := own.grant.Load(); g != nil {
			epoch = g.Epoch
		}
		if own, snap, err = s.moveToLongerLease(ctx, r, own, epoch); err != nil {
			return guard.Lease{}, err
		}
	}
	if snap, err = s.settleToken(ctx, r, own, snap); err != nil {
		return guard.Lease{}, err
	}
	// Exclusion: the last renewal counts only if the leader has not changed since.
	for isDue := s.needsRenewal(own.etcdLease, r.TTL); isDue || !s.confirmsRenewal(snap, own.etcdLease); isDue = false {
		if snap, _, err = s.renewKey(ctx, guard.Lease{Request: r}, own); err != nil {
			return guard.Lease{}, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// Exclusion: every new grant passes this check. The key may have expired meanwhile, and an abandonment may be revoking it.
	if !snap.isHolder(own) || s.abandoned.Has(r.Owner) {
		return guard.Lease{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	g := &grant{entry: snap.queue[snap.index(own)], name: r.Name}
	if !own.shared {
		g.inheritedLease = snap.hold.leaseID
	}
	if g.Since < sent.UnixMicro() || g.Epoch == 0 { // The next renewal corrects the key, which saves a write here.
		g.Since, g.Epoch = sent.UnixMicro(), cmp.Or(g.Epoch, snap.epoch)
		g.outdated.Store(true)
	}
	own.grant.CompareAndSwap(nil, g)
	// Exclusion: the lease counts from the last renewal of the etcd lease, which may precede this request.
	return guard.Lease{
		Request: r, Token: own.grant.Load().token, Since: sent, Until: guard.Until(own.lastRenewal(), r.TTL),
		Waiters: len(snap.queue) > snap.admitted,
	}, nil
}

// Release implements [guard.Store].
func (s *Store) Release(ctx context.Context, l guard.Lease) error {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	if l.Token == 0 {
		return storekit.ForRelease(s.abandonOwner(ctx, l.Owner))
	}
	own, g := s.grantOf(l)
	if g == nil {
		snap, _, err := s.changeAndRead(ctx, l.Name, nil)
		if err != nil {
			return storekit.ForRelease(err)
		}
		return snap.lost(l)
	}
	changes := own.deleteHoldOps()
	if l.Rest > 0 {
		put, err := s.putHold(ctx, g, hold{Until: time.Now().Add(l.Rest), Value: l.Value})
		if err != nil {
			return storekit.ForRelease(err)
		}
		changes = []clientv3.Op{put}
	}
	snap, existed, err := s.removeOwner(ctx, l.Owner, own, changes...)
	if err != nil || existed {
		return storekit.ForRelease(err)
	}
	return snap.lost(l)
}

func lost(l guard.Lease, reason string) error {
	return &guard.LostError{Name: l.Name, Token: l.Token, Reason: reason}
}
