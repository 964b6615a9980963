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

// turnLimit is how long a waiter may take to ask again once it was notified. Then it is the next one's turn.
const turnLimit = time.Second

// pollEvery is how often a waiter asks if its watch fails, or the key in its way has no TTL.
const pollEvery = 500 * time.Millisecond

// obstacle returns what a waiter has to watch in order to learn that it may hold the name.
func (snap snapshot) obstacle(own *ownerKey) (key string, opts []clientv3.OpOption) {
	ahead := snap.queue[:max(0, snap.index(own))]
	for _, e := range slices.Backward(ahead) {
		if !own.shared || e.Places == 0 {
			return e.key, []clientv3.OpOption{clientv3.WithFilterPut()} // That key is written when its owner gets the name.
		}
	}
	if len(ahead) == 0 || snap.holdBlocksQueue() {
		return holdKey(snap.name), nil
	}
	return prefixOf(snap.name), []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithFilterPut()} // Any holder may free a permit.
}

// wait returns a channel that is closed when the owner should ask again: when its obstacle has changed. The
// second result is for [guard.HeldError.Holders].
func (s *Store) wait(owner string, own *ownerKey, snap snapshot) (<-chan struct{}, <-chan guard.State) {
	key, opts := snap.obstacle(own)
	isChange := anyResponse
	var holders <-chan guard.State
	if ahead := snap.succession(key); ahead != nil {
		key, opts = prefixOf(snap.name), []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithFilterPut()}
		isChange, holders = ahead.advance, ahead.holders
	}
	opts = append(opts, clientv3.WithRev(snap.revision+1))
	ctx, stopWaiting := context.WithCancel(untraced.Background)
	s.mu.Lock()
	defer s.mu.Unlock()
	own.stopWaiting = stopWaiting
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
	holder, _ := snap.holder()
	go s.keepWaiterAlive(ctx, owner, own, changed, time.After(cmp.Or(holder.RetryIn, pollEvery)), wake)
	return wake, holders
}

// keepWaiterAlive renews a waiter's etcd lease until it closes wake. It drops a waiter that does not then ask again, which ends ctx.
func (s *Store) keepWaiterAlive(ctx context.Context, owner string, own *ownerKey, changed <-chan struct{}, retry <-chan time.Time, wake chan<- struct{}) {
	for isDue := false; !isDue; {
		select {
		case <-changed:
			isDue = true
		case <-retry:
			isDue = true
		case <-time.After(time.Duration(own.seconds) * time.Second / 4):
			isDue = s.renewLease(ctx, own.etcdLease) != nil
		}
	}
	close(wake)
	select {
	case <-ctx.Done():
	case <-time.After(turnLimit):
		s.dropIdleWaiter(ctx, owner, own)
	}
}

// dropIdleWaiter deletes the key of a waiter that was notified and did not ask again.
func (s *Store) dropIdleWaiter(ctx context.Context, owner string, own *ownerKey) {
	s.mu.Lock()
	if ctx.Err() != nil { // The waiter has just asked again.
		s.mu.Unlock()
		return
	}
	delete(s.ownerKeys, owner)
	s.mu.Unlock()
	defer own.stopWaiting() // This ends the watch.
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	_ = s.deleteKeyAndRevoke(ctx, own) // After a failure the key expires.
}
