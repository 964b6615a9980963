package etcdstore

import (
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

var _ guard.Inspector = (*Store)(nil)

// Inspect implements [guard.Inspector]. RetryIn is the whole TTL of a lease, since etcd renews it
// without a trace, or what is left of a longer reservation.
func (s *Store) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	snap, _, err := s.changeAndRead(ctx, name, nil)
	if err != nil {
		return nil, nil, err
	}
	permits := snap.permits()
	waiting := snap.queue[len(permits):]
	if holder, taken := snap.holder(); taken && holder.Places == 0 {
		holders = append(holders, holder)
		if len(waiting) > 0 && waiting[0].token == holder.Token {
			waiting = waiting[1:]
		}
	}
	for _, e := range permits {
		holders = append(holders, snap.state(e))
	}
	for _, e := range waiting {
		queue = append(queue, guard.State{Name: name, Holder: e.Label, Trace: e.Trace, Places: e.Places})
	}
	return holders, queue, nil
}

// List implements [guard.Inspector].
func (s *Store) List(ctx context.Context, each func(guard.State) bool) error {
	var keys []*mvccpb.KeyValue // of one name, which may begin on one page and end on the next
	report := func(a answer) bool {
		if len(keys) == 0 {
			return true
		}
		holder, taken := a.snapshot(nameOf(keys[0].GetKey()), keys).holder()
		keys = nil
		return !taken || each(holder)
	}
	for from := namesPrefix; ; {
		page, err := s.page(ctx, namesPrefix, from, 200)
		if err != nil {
			return err
		}
		for _, kv := range page.GetKvs() {
			if len(keys) > 0 && nameOf(kv.GetKey()) != nameOf(keys[0].GetKey()) && !report(page) {
				return nil
			}
			keys = append(keys, kv)
			from = string(kv.GetKey()) + "\x00"
		}
		if !page.GetMore() {
			report(page)
			return nil
		}
	}
}

// page returns the next keys that have prefix.
func (s *Store) page(ctx context.Context, prefix, from string, size int64, opts ...clientv3.OpOption) (answer, error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	opts = append(opts, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(size))
	return s.runTxn(ctx, nil, clientv3.OpGet(from, opts...))
}

// Break implements [guard.Inspector].
func (s *Store) Break(ctx context.Context, name string, token fence.Token) error {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	snap, _, err := s.changeAndRead(ctx, name, nil)
	if err != nil {
		return err
	}
	for _, e := range snap.permits() {
		if e.token == token {
			return s.breakPermit(ctx, name, e)
		}
	}
	holder, taken := snap.holder()
	if !taken || holder.Places > 0 || token < holder.Token || token >= holder.Token+guard.TokensPerGrant {
		return lost(guard.Lease{Name: name, Token: token}, guard.LostGone)
	}
	// Exclusion: only the grant that the operator has seen is ended, and no later one.
	key, same := holdKey(name), snap.sameHold()
	if len(snap.queue) > 0 && snap.queue[0].token == holder.Token {
		key = snap.queue[0].key
		same = clientv3.Compare(clientv3.CreateRevision(key), "=", snap.queue[0].createRevision)
	}
	_, done, err := s.changeAndRead(ctx, name, []clientv3.Cmp{same}, clientv3.OpDelete(holdKey(name)), clientv3.OpDelete(key))
	if err == nil && !done { // The grant may live on in a reservation that has just changed.
		return s.Break(ctx, name, token)
	}
	if done {
		s.revokeEmptied(ctx, snap.hold.leaseID)
	}
	return err
}
