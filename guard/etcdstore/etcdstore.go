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

	mu      sync.Mutex
	places  map[string]*place  // by owner
	idle    map[int64][]*lease // leases without a key, by seconds; the last one was used last
	readers map[string]*reader // by name, while shared requests read it

	gone storekit.Expiring[struct{}] // owners that were abandoned a moment ago; it changes only under mu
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
		places: map[string]*place{}, idle: map[int64][]*lease{}, readers: map[string]*reader{},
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
	p, now, err := s.lookOrTake(ctx, r, s.find(r.Owner))
	if p == nil && errors.Is(err, guard.ErrUnavailable) { // An owner gets its place before its key is sent.
		return guard.Lease{}, storekit.NeverSent(err)
	}
	if err != nil {
		return guard.Lease{}, err
	}
	if p != nil && !now.has(p) { // its lease has ended, or somebody has broken it
		if g := p.grant.Load(); now.reservedBy(g) {
			return s.Renew(ctx, guard.Lease{Request: r, Token: g.token})
		}
		if _, _, err = s.leave(ctx, r.Owner, p); err != nil {
			return guard.Lease{}, err
		}
		p = nil
	}
	if r.Places > 0 {
		p, now, err = s.takePermit(ctx, r, p, now)
	} else if _, taken := now.holder(); p == nil && !taken {
		p, now, err = s.join(ctx, r, inSeconds(r.TTL), now.epoch, free(r.Name))
	}
	if err != nil {
		return guard.Lease{}, err
	}
	holder, taken := now.holder()
	if p == nil && (!taken || r.Queue && holder.Value == "") {
		if p, now, err = s.join(ctx, r, min(inSeconds(r.TTL), waits), 0); err != nil {
			return guard.Lease{}, err
		}
	}
	return s.decide(ctx, r, p, now, sent)
}

// decide grants or refuses r. Its owner has the place p, or nil if it has not joined the queue.
func (s *Store) decide(ctx context.Context, r guard.Request, p *place, now view, sent time.Time) (guard.Lease, error) {
	holder, _ := now.holder()
	if holder.Places > 0 { // Shared holders have no fencing token.
		holder.Token = 0
	}
	held := &guard.HeldError{State: holder}
	switch {
	case p == nil && s.gone.Has(r.Owner):
		return guard.Lease{}, lost(guard.Lease{Request: r}, guard.LostGone)
	case now.holds(p):
		if !now.rest.Reserved || !p.shared && now.rest.Token == now.line[0].token {
			return s.granted(ctx, r, p, now, sent)
		}
		// While an earlier holder's expired reservation exists, its delayed requests can still renew or save.
		now, _, err := s.change(ctx, p, []clientv3.Cmp{now.sameRest()}, clientv3.OpDelete(restKey(r.Name)))
		if err != nil {
			return guard.Lease{}, err
		}
		return s.decide(ctx, r, p, now, sent)
	case p != nil && r.Queue && holder.Value == "":
		held.Wake, held.Holders = s.wait(r.Owner, p, now)
		return guard.Lease{}, held
	case p != nil:
		if _, _, err := s.leave(ctx, r.Owner, p); err != nil {
			return guard.Lease{}, err
		}
	}
	if err := s.completeAge(ctx, now, &held.State); err != nil {
		return guard.Lease{}, err
	}
	return guard.Lease{}, held
}

// granted returns the lease of p, which holds the name in now.
func (s *Store) granted(ctx context.Context, r guard.Request, p *place, now view, sent time.Time) (guard.Lease, error) {
	var err error
	if p.seconds < inSeconds(r.TTL) {
		epoch := now.epoch
		if g := p.grant.Load(); g != nil {
			epoch = g.Epoch
		}
		if p, now, err = s.move(ctx, r, p, epoch); err != nil {
			return guard.Lease{}, err
		}
	}
	if now, err = s.settleToken(ctx, r, p, now); err != nil {
		return guard.Lease{}, err
	}
	for aged := s.aged(p.lease, r.TTL); aged || !s.confirms(now, p.lease); aged = false {
		if now, _, err = s.extend(ctx, guard.Lease{Request: r}, p); err != nil {
			return guard.Lease{}, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !now.holds(p) || s.gone.Has(r.Owner) { // it came too late, or was abandoned meanwhile
		return guard.Lease{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	g := &grant{entry: now.line[now.index(p)], name: r.Name}
	if !p.shared {
		g.inherited = now.rest.leaseID
	}
	if g.Since < sent.UnixMicro() || g.Epoch == 0 { // The next renewal corrects the key, which saves a write here.
		g.Since, g.Epoch = sent.UnixMicro(), cmp.Or(g.Epoch, now.epoch)
		g.outdated.Store(true)
	}
	p.grant.CompareAndSwap(nil, g)
	return guard.Lease{
		Request: r, Token: p.grant.Load().token, Since: sent, Until: guard.Until(p.renewed, r.TTL), Waiters: len(now.line) > now.admitted,
	}, nil
}

// Release implements [guard.Store].
func (s *Store) Release(ctx context.Context, l guard.Lease) error {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	if l.Token == 0 {
		return storekit.ForRelease(s.abandon(ctx, l.Owner))
	}
	p, g := s.grantOf(l)
	if g == nil {
		now, _, err := s.do(ctx, l.Name, nil)
		if err != nil {
			return storekit.ForRelease(err)
		}
		return now.lost(l)
	}
	changes := p.unreserve()
	if l.Rest > 0 {
		put, err := s.putRest(ctx, g, rest{Until: time.Now().Add(l.Rest), Value: l.Value})
		if err != nil {
			return storekit.ForRelease(err)
		}
		changes = []clientv3.Op{put}
	}
	now, stood, err := s.leave(ctx, l.Owner, p, changes...)
	if err != nil || stood {
		return storekit.ForRelease(err)
	}
	return now.lost(l)
}

func lost(l guard.Lease, reason string) error {
	return &guard.LostError{Name: l.Name, Token: l.Token, Reason: reason}
}
