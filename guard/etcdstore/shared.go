package etcdstore

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
)

// admitted returns how many entries at the front of a queue may hold the name together.
//
// A shared owner is admitted if all before it are shared and admitted, and are fewer than its permits.
// Keys only join at the end, so an owner stays admitted. An exclusive owner of any release waits until
// its key is the oldest, and therefore needs to know nothing about permits.
func admitted(queue []entry) int {
	for i, e := range queue {
		if i >= e.Places {
			return max(i, 1)
		}
	}
	return len(queue)
}

// permits returns the shared holders.
func (v view) permits() []entry {
	rests := v.rests()
	for i, e := range v.line[:v.admitted] {
		if e.Places == 0 || rests && e.Epoch == 0 { // A cool-down stops only those who still wait.
			return v.line[:i]
		}
	}
	return v.line[:v.admitted]
}

// room returns how many newcomers with that number of permits would be admitted.
func (v view) room(permits int) int64 {
	if v.rests() || v.admitted < len(v.line) || len(v.line) > 0 && v.line[0].Places == 0 {
		return 0
	}
	return int64(max(0, permits-len(v.line)))
}

func (p *place) hasPermit() bool { return p.shared && p.grant.Load() != nil }

// takePermit returns the place of r's owner, which is p if it has one. It returns none if the owner
// has yet to join the queue. The view comes from [Store.read].
func (s *Store) takePermit(ctx context.Context, r guard.Request, p *place, now view) (*place, view, error) {
	var err error
	for p == nil && now.room(r.Places) > 0 {
		if now.claims.Add(1) <= now.room(r.Places) {
			p, now, err = s.join(ctx, r, inSeconds(r.TTL), now.epoch)
		} else { // Other callers of this process are taking the free permits, so a write would be wasted.
			now, err = s.read(ctx, r.Name, true)
		}
		if err != nil {
			return nil, view{}, err
		}
	}
	if p != nil && p.seconds > waits && !now.holds(p) { // Others were faster, and a waiter must have a short lease.
		_, _, err = s.leave(ctx, r.Owner, p)
		p = nil
	}
	return p, now, err
}

// renewPermit is Renew for a shared holder.
func (s *Store) renewPermit(ctx context.Context, l guard.Lease, p *place, g *grant) (guard.Lease, error) {
	if p.replaced != nil { // A delayed write must not move the key back to the shorter lease.
		if err := s.revoke(ctx, p.replaced); err != nil {
			return guard.Lease{}, err
		}
	}
	for sent := time.Now(); ; {
		now, _, err := s.refresh(ctx, l, p, g)
		switch {
		case err != nil:
			return guard.Lease{}, err
		case !now.has(p):
			return guard.Lease{}, lost(l, guard.LostGone)
		case inSeconds(l.TTL) > p.seconds:
			if err := s.lengthen(ctx, l, p, now.line[now.index(p)]); err != nil {
				return guard.Lease{}, err
			}
			return s.Renew(ctx, l)
		case s.confirms(now, p.lease):
			l.Since, l.Until = sent, guard.Until(sent, l.TTL)
			return l, nil
		}
	}
}

// lengthen moves a shared holder's key to an etcd lease of l.TTL, unless it has changed since e.
// A reservation would not do, because a name has only one.
func (s *Store) lengthen(ctx context.Context, l guard.Lease, p *place, e entry) error {
	longer, err := s.lease(ctx, inSeconds(l.TTL))
	if err != nil {
		return err
	}
	e.TTL = l.TTL
	to := &place{lease: longer, name: p.name, key: p.key, shared: true, replaced: p.lease, unsure: true, asked: func() {}}
	to.grant.Store(&grant{entry: e, name: p.name})
	// If no answer comes, the write of the next renewal undoes the move or prevents it.
	p.grant.Load().outdated.Store(true)
	s.doubt(p)
	_, moved, err := s.change(ctx, p, []clientv3.Cmp{e.unchanged()}, to.write(e))
	if err != nil || moved && s.enter(l.Owner, to) {
		return err
	}
	return s.revoke(ctx, longer)
}

// breakPermit is Break for the shared holder e.
func (s *Store) breakPermit(ctx context.Context, name string, e entry) error {
	g := grant{entry: e}
	_, done, err := s.doAndGet(ctx, name, e.key, g.hasKey(), clientv3.OpDelete(e.key))
	if err == nil && !done {
		return lost(guard.Lease{Name: name, Token: e.token}, guard.LostGone)
	}
	return err
}
