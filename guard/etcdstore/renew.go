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
	p, g := s.grantOf(l)
	if g == nil {
		return guard.Lease{}, lost(l, guard.LostGone)
	}
	if p.shared {
		return s.renewPermit(ctx, l, p, g)
	}
	for sent := time.Now(); ; {
		now, hasKey, err := s.refresh(ctx, l, p, g)
		if err != nil {
			return guard.Lease{}, err
		}
		done := !hasKey || s.confirms(now, p.lease)
		if done && (!hasKey || inSeconds(l.TTL) > p.seconds) {
			if done, err = s.reserve(ctx, l, p, now, hasKey, sent.Add(l.TTL)); err != nil {
				return guard.Lease{}, err
			}
		}
		if done {
			l.Since, l.Until = sent, guard.Until(sent, l.TTL)
			l.Waiters = len(now.line) > 1 || len(now.line) == 1 && !now.has(p)
			return l, nil
		}
	}
}

// refresh renews the owner's key if it still has one. It returns [guard.ErrLost] if the owner has
// neither a key nor a reservation.
func (s *Store) refresh(ctx context.Context, l guard.Lease, p *place, g *grant) (now view, hasKey bool, err error) {
	var changes []clientv3.Op
	if g.outdated.Load() {
		changes = append(changes, p.write(g.entry))
	}
	reason := guard.LostForced // Nobody else deletes the key of a lease that lives.
	now, hasKey, err = s.extend(ctx, l, p, changes...)
	if errors.Is(err, guard.ErrLost) {
		reason = guard.LostGone
		now, err = s.read(ctx, l.Name, p.shared)
	}
	if err != nil {
		return view{}, false, err
	}
	if !hasKey && !now.reservedBy(g) {
		return view{}, false, lost(l, reason)
	}
	g.outdated.Store(false)
	return now, hasKey, nil
}

// reserve makes p's reservation last until the given time. It reports false if the name has changed
// since now; that condition keeps a delayed request from shortening a reservation.
func (s *Store) reserve(ctx context.Context, l guard.Lease, p *place, now view, hasKey bool, until time.Time) (bool, error) {
	g := p.grant.Load()
	// OncePer asks for the same end each time, give or take scheduling. The tolerance is well within
	// the margin of guard.Until.
	if now.reservedBy(g) && until.Sub(now.rest.Until) <= min(l.TTL/500, 100*time.Millisecond) {
		return true, nil
	}
	put, err := s.putRest(ctx, g, rest{Reserved: true, Until: until, Trace: g.Trace})
	if err != nil {
		return false, err
	}
	when := []clientv3.Cmp{now.sameRest()}
	if hasKey {
		when = append(when, g.hasKey()...)
	}
	_, done, err := s.do(ctx, l.Name, when, put)
	if done && !hasKey && !now.reservedBy(g) { // It ran out meanwhile, so another owner may have come in.
		return false, lost(l, guard.LostGone)
	}
	return done, err
}
