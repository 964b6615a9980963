package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	maxUnbatched  = 2                    // requests in flight before writes are gathered
	maxBatch      = 32                   // By default etcd allows 128 operations.
	maxBatchValue = 1024                 // bytes
	maxBatchDelay = 5 * time.Millisecond // The requests in flight may be stuck at a frozen node.
)

// batcher sends concurrent writes for different names as nested transactions of one request, since
// most of a small write's cost is per request.
type batcher struct {
	mu       sync.Mutex
	inFlight int
	open     *batch // nil unless writes are waiting
}

type batch struct {
	names []string
	txns  []clientv3.Op
	due   chan struct{} // closed when the batch takes no more
	done  chan struct{} // closed when res and err are set
	res   *clientv3.TxnResponse
	err   error
}

// batchable reports whether the changes put something, are small, and are confined to the name that read covers.
func batchable(read clientv3.Op, changes []clientv3.Op) bool {
	return len(read.RangeBytes()) > 0 && slices.ContainsFunc(changes, clientv3.Op.IsPut) && !slices.ContainsFunc(changes, func(op clientv3.Op) bool {
		return !bytes.HasPrefix(op.KeyBytes(), read.KeyBytes()) || len(op.ValueBytes()) > maxBatchValue
	})
}

// rejected reports whether a whole request was refused before it changed anything.
func rejected(err error) bool {
	return errors.Is(err, rpctypes.ErrLeaseNotFound) || strings.Contains(err.Error(), "trying to send message larger") ||
		errors.Is(err, rpctypes.ErrPermissionDenied) || badLogin(err) || tooLarge(err)
}

// commit runs txn, alone or in a batch. If ctx ends first, txn may still be carried out.
func (w *batcher) commit(ctx context.Context, kv clientv3.KV, name string, txn clientv3.Op) (*clientv3.TxnResponse, error) {
	b, i := w.join(ctx, kv, name, txn)
	if b == nil {
		defer w.landed()
		return transact(ctx, kv, txn)
	}
	select {
	case <-b.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	switch {
	case b.err == nil:
		res := b.res.Responses[i].GetResponseTxn()
		res.Header = b.res.Header
		return (*clientv3.TxnResponse)(res), nil
	case rejected(b.err): // It may be another's fault.
		return transact(ctx, kv, txn)
	}
	return nil, b.err
}

// join returns the batch of txn and its index there, or nil if the caller is to send it.
func (w *batcher) join(ctx context.Context, kv clientv3.KV, name string, txn clientv3.Op) (*batch, int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	// Exclusion: a batch never has a name twice. etcd evaluates all conditions before the first change, and gives all
	// changes the same revision, so neither key would be the oldest.
	if w.open == nil && w.inFlight < maxUnbatched || w.open != nil && slices.Contains(w.open.names, name) {
		w.inFlight++
		return nil, 0
	}
	if w.open == nil {
		w.open = &batch{due: make(chan struct{}), done: make(chan struct{})}
		go w.send(context.WithoutCancel(ctx), kv, w.open)
	}
	b := w.open
	if b.names, b.txns = append(b.names, name), append(b.txns, txn); len(b.txns) == maxBatch {
		w.closeLocked()
	}
	return b, len(b.txns) - 1
}

func (w *batcher) closeLocked() {
	close(w.open.due)
	w.open = nil
	w.inFlight++
}

func (w *batcher) landed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inFlight--; w.open != nil && w.inFlight < maxUnbatched {
		w.closeLocked()
	}
}

func (w *batcher) send(ctx context.Context, kv clientv3.KV, b *batch) {
	select {
	case <-b.due:
	case <-time.After(maxBatchDelay):
		w.mu.Lock()
		if w.open == b {
			w.closeLocked()
		}
		w.mu.Unlock()
	}
	defer w.landed()
	defer close(b.done)
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	// Older servers do not authorize nested transactions. They do check the branch that never runs.
	rights := make([]clientv3.Op, len(b.names))
	for i, name := range b.names {
		rights[i] = clientv3.OpDelete(name, clientv3.WithPrevKV())
	}
	b.res, b.err = transact(ctx, kv, clientv3.OpTxn(nil, b.txns, rights))
}
