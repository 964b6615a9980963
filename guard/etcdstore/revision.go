package etcdstore

import (
	"context"
	"slices"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// latestRevision is the highest revision that etcd has reported to a Store. No later read may be older, but the servers
// that [staleReads] affects can break that promise. A new holder would then miss the value that its predecessor has saved.
type latestRevision struct{ atomic.Int64 }

func (l *latestRevision) raise(revision int64) {
	for known := l.Load(); revision > known; known = l.Load() {
		if l.CompareAndSwap(known, revision) {
			return
		}
	}
}

// follow calls write, which sends a transaction through etcd's log. Its answer is never outdated. So if its revision is
// lower than the latest one, the cluster has been restored or has lost its data, and the latest revision falls.
func (l *latestRevision) follow(write func() (*clientv3.TxnResponse, error)) (*clientv3.TxnResponse, error) {
	known := l.Load()
	res, err := write()
	if err != nil {
		return nil, err
	}
	if !l.CompareAndSwap(known, res.Header.GetRevision()) { // Another answer has come meanwhile, and may be newer.
		l.raise(res.Header.GetRevision())
	}
	return res, nil
}

// readFresh sends a transaction that only reads. If the answer is older than an earlier one, the read goes through
// etcd's log instead, which tells an outdated member from a restored cluster.
func (s *Store) readFresh(ctx context.Context, txn clientv3.Op) (*clientv3.TxnResponse, error) {
	known := s.revision.Load()
	res, err := transact(ctx, s.client, txn)
	if err != nil {
		return nil, err
	}
	// Exclusion: an outdated snapshot could show an earlier owner of the same key as a holder.
	if isOutdated := res.Header.GetRevision() < known; isOutdated {
		return s.commit(ctx, throughLog(txn))
	}
	s.revision.raise(res.Header.GetRevision())
	return res, nil
}

// throughLog puts an empty transaction in front of both branches. etcd then treats txn as a write, although it changes
// nothing and needs no right to write.
//
// Source: IsTxnReadonly, https://github.com/etcd-io/etcd/blob/main/server/etcdserver/txn/txn.go
func throughLog(txn clientv3.Op) clientv3.Op {
	when, then, otherwise := txn.Txn()
	empty := []clientv3.Op{clientv3.OpTxn(nil, nil, nil)}
	return clientv3.OpTxn(when, slices.Concat(empty, then), slices.Concat(empty, otherwise))
}

// commit sends a transaction that goes through etcd's log.
func (s *Store) commit(ctx context.Context, txn clientv3.Op) (*clientv3.TxnResponse, error) {
	return s.revision.follow(func() (*clientv3.TxnResponse, error) { return transact(ctx, s.client, txn) })
}

// commitIn is [Store.commit] for a transaction that may go in a batch.
func (s *Store) commitIn(ctx context.Context, w *batcher, name string, txn clientv3.Op) (*clientv3.TxnResponse, error) {
	return s.revision.follow(func() (*clientv3.TxnResponse, error) { return w.commit(ctx, s.client, name, txn) })
}
