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

// place is an owner that holds a name or waits for it. Its key is named after the lease that it had first,
// which nobody else gets meanwhile: whatever is done to the key is done to this owner. Names that are new each
// time would make reads slow, since etcd goes through those of deleted keys as well.
type place struct {
	*lease
	name, key string
	shared    bool
	replaced  *lease                // A long renewal of a permit has moved the key away from it.
	first     *lease                // if it had another one before
	grant     atomic.Pointer[grant] // It is nil until the owner gets the name.

	// Store.mu protects these.
	asked  context.CancelFunc // ends the wait for its next question
	unsure bool               // a request was not answered, and may still come
}

// waits is how many seconds the lease of an owner that waits has. If its process dies the next ones wait
// for that, and not for its TTL. etcd has no shorter leases.
const waits = 2

// lateFor is how long a request of an owner that was abandoned may come late inside this process.
const lateFor = time.Minute

// find returns the owner's place, nil if it has none.
func (s *Store) find(owner string) *place {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.places[owner]
	if p != nil {
		p.asked()
	}
	return p
}

// join puts a key of r's owner under the name if all of when is true, and else returns no place. The key
// has a lease of that many seconds.
func (s *Store) join(ctx context.Context, r guard.Request, seconds, epoch int64, when ...clientv3.Cmp) (*place, view, error) {
	l, err := s.lease(ctx, seconds)
	if err != nil {
		return nil, view{}, err
	}
	return s.joinWith(ctx, r, l, epoch, when...)
}

// joinWith is join with a lease from [Store.lease].
func (s *Store) joinWith(ctx context.Context, r guard.Request, l *lease, epoch int64, when ...clientv3.Cmp) (*place, view, error) {
	p := &place{lease: l, name: r.Name, shared: r.Places > 0, key: under(r.Name) + strconv.FormatInt(int64(l.id), 16), asked: func() {}}
	if !s.enter(r.Owner, p) {
		s.spare(l)
		return nil, view{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	now, joined, err := s.change(ctx, p, when, p.put(r, epoch))
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		s.forget(r.Owner)
		return nil, view{}, lost(guard.Lease{Request: r}, guard.LostGone)
	case err != nil:
		s.doubt(p)
	case !joined:
		s.forget(r.Owner)
		s.spare(l)
		p = nil
	}
	return p, now, err
}

func (s *Store) forget(owner string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.places, owner)
}

// enter makes p the owner's place, unless the owner was abandoned.
func (s *Store) enter(owner string, p *place) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone.Has(owner) {
		return false
	}
	s.places[owner] = p
	return true
}

// move puts the key of p, which has waited, under a lease that lasts for r.TTL.
func (s *Store) move(ctx context.Context, r guard.Request, p *place, epoch int64) (*place, view, error) {
	l, err := s.lease(ctx, inSeconds(r.TTL))
	if err != nil {
		return nil, view{}, err
	}
	s.mu.Lock()
	sure := !p.unsure
	p.unsure = true // until there is an answer
	s.mu.Unlock()
	to := &place{lease: l, name: p.name, key: p.key, shared: p.shared, asked: func() {}}
	to.grant.Store(p.grant.Load())
	if sure {
		to.first = p.lease
	}
	same := clientv3.Compare(clientv3.LeaseValue(p.key), "=", p.id)
	now, moved, err := s.change(ctx, p, []clientv3.Cmp{same}, to.put(r, epoch))
	if err != nil {
		return nil, view{}, err
	}
	if !moved { // its lease has ended, or a request that was not answered has moved it
		s.spare(l)
		_ = s.abandon(ctx, r.Owner)
		return nil, view{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	if !s.enter(r.Owner, to) {
		_ = s.revoke(ctx, l)
		return nil, view{}, lost(guard.Lease{Request: r}, guard.LostGone)
	}
	if !sure {
		_ = s.revoke(ctx, p.lease) // else it runs out
	}
	return to, now, nil
}

// doubt notes that a request of p may still be on its way.
func (s *Store) doubt(p *place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.unsure = true
}

// leave deletes the key of p and does ops with it, if p still has the key or a reservation.
func (s *Store) leave(ctx context.Context, owner string, p *place, ops ...clientv3.Op) (now view, stood bool, err error) {
	now, stood, err = s.remove(ctx, p, ops)
	hadKey, g := stood, p.grant.Load()
	if err == nil && !hadKey && now.reservedBy(g) {
		now, stood, err = s.do(ctx, p.name, g.hasReservation(), ops...)
	}
	if err != nil {
		s.doubt(p)
		return now, false, err
	}
	s.mu.Lock()
	delete(s.places, owner)
	again := hadKey && !p.unsure
	s.mu.Unlock()
	if g != nil {
		s.cleanUp(ctx, g, now)
	}
	if !again {
		_ = s.revoke(ctx, p.lease) // else it runs out
		return now, stood, nil
	}
	if s.spare(p.lease); p.first != nil {
		s.spare(p.first)
	}
	return now, stood, nil
}

// unreserve returns the operations that delete p's reservation. A shared holder has none, and must
// not delete the cool-down that another one has left.
func (p *place) unreserve() []clientv3.Op {
	if p.shared {
		return nil
	}
	return []clientv3.Op{clientv3.OpDelete(restKey(p.name))}
}

// abandon ends all that the owner has or may still get. Without its lease a late request fails.
func (s *Store) abandon(ctx context.Context, owner string) error {
	s.mu.Lock()
	s.gone.Put(owner, struct{}{}, lateFor)
	s.mu.Unlock()
	p := s.find(owner)
	if p == nil {
		return nil
	}
	if p.grant.Load() != nil { // It may have a reservation.
		s.doubt(p)
		_, _, err := s.leave(ctx, owner, p, p.unreserve()...)
		return err
	}
	if err := s.end(ctx, p); err != nil {
		return err
	}
	s.forget(owner)
	return nil
}

// end deletes the key of p. Without its lease a late request fails.
func (s *Store) end(ctx context.Context, p *place) error {
	s.mu.Lock()
	unsure := p.unsure
	s.mu.Unlock()
	if unsure { // the key may be under another lease
		if _, _, err := s.doAndGet(ctx, p.name, p.key, nil, clientv3.OpDelete(p.key)); err != nil {
			return err
		}
	}
	return s.revoke(ctx, p.lease)
}

// extend renews the lease of p, and makes changes if its key is still there. l is what p is a place for.
func (s *Store) extend(ctx context.Context, l guard.Lease, p *place, changes ...clientv3.Op) (now view, stands bool, err error) {
	err = s.renew(ctx, p.lease)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return view{}, false, lost(l, guard.LostGone)
	}
	if err == nil {
		now, stands, err = s.change(ctx, p, p.exists(), changes...)
	}
	if err != nil {
		s.doubt(p)
	}
	return now, stands, err
}
