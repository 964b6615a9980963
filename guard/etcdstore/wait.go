package etcdstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// claim is how long an owner may take to ask again once it was called. Then it is the next one's turn.
const claim = time.Second

// pollEvery is how often a waiter asks if its watch fails, or the key in its way has no TTL.
const pollEvery = 500 * time.Millisecond

// obstacle returns what p has to watch in order to learn that it may hold the name.
func (v view) obstacle(p *place) (key string, opts []clientv3.OpOption) {
	ahead := v.line[:max(0, v.index(p))]
	for _, e := range slices.Backward(ahead) {
		if !p.shared || e.Places == 0 {
			return e.key, []clientv3.OpOption{clientv3.WithFilterPut()} // it is written when its owner gets the name
		}
	}
	if len(ahead) == 0 || v.rests() {
		return restKey(v.name), nil
	}
	return under(v.name), []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithFilterPut()} // Any holder may free a permit.
}

// wait returns what is closed when the owner of p should ask again: when its obstacle has changed. The
// second result is for [guard.HeldError.Holders].
func (s *Store) wait(owner string, p *place, now view) (<-chan struct{}, <-chan guard.State) {
	key, opts := now.obstacle(p)
	isChange := anyResponse
	var holders <-chan guard.State
	if ahead := now.succession(key); ahead != nil {
		key, opts = under(now.name), []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithFilterPut()}
		isChange, holders = ahead.advance, ahead.holders
	}
	opts = append(opts, clientv3.WithRev(now.revision+1))
	ctx, asked := context.WithCancel(untraced.Background)
	s.mu.Lock()
	defer s.mu.Unlock()
	p.asked = asked
	wake := make(chan struct{})
	changed := make(chan struct{})
	go func() {
		defer close(changed)
		if s.watches.await(ctx, s.client, key, isChange, opts...) != nil {
			select {
			case <-time.After(pollEvery):
			case <-ctx.Done():
			}
		}
	}()
	holder, _ := now.holder()
	go s.watch(ctx, owner, p, changed, time.After(cmp.Or(holder.RetryIn, pollEvery)), wake)
	return wake, holders
}

// watch keeps the lease of p until its owner has been called and has asked again, which ends ctx.
func (s *Store) watch(ctx context.Context, owner string, p *place, changed <-chan struct{}, over <-chan time.Time, wake chan<- struct{}) {
	for called := false; !called; {
		select {
		case <-changed:
			called = true
		case <-over:
			called = true
		case <-time.After(time.Duration(p.seconds) * time.Second / 4):
			called = s.renew(ctx, p.lease) != nil
		}
	}
	close(wake)
	select {
	case <-ctx.Done():
	case <-time.After(claim):
		s.drop(ctx, owner, p)
	}
}

// drop ends the place of an owner that was called and did not ask.
func (s *Store) drop(ctx context.Context, owner string, p *place) {
	s.mu.Lock()
	if ctx.Err() != nil { // it asks just now
		s.mu.Unlock()
		return
	}
	delete(s.places, owner)
	s.mu.Unlock()
	defer p.asked() // ends the watch
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	_ = s.end(ctx, p) // else its lease runs out
}
