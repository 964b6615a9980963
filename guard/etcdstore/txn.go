package etcdstore

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const epochKey = root + "epoch"

// answer is what etcd says to a transaction.
type answer struct {
	*etcdserverpb.RangeResponse // It is the result of the read.

	succeeded bool
	revision  int64  // the number of writes to all of etcd
	term      uint64 // changes with etcd's leader
	epoch     int64  // the token of revision 0
}

// token returns the first token of the block that belongs to a revision.
func (a answer) token(revision int64) fence.Token {
	return fence.Token(a.epoch + revision*guard.TokensPerGrant)
}

// runTxn makes the changes if all of when is true, and then runs read and gets the epoch. It is one transaction.
func (s *Store) runTxn(ctx context.Context, when []clientv3.Cmp, read clientv3.Op, changes ...clientv3.Op) (answer, error) {
	right := s.rightFor(read, len(changes) > 0)
	if ctx.Err() != nil {
		return answer{}, s.explain(ctx, right, ctx.Err())
	}
	always := []clientv3.Op{read, clientv3.OpGet(epochKey)}
	txn := clientv3.OpTxn(when, append(changes, always...), always)
	var res *clientv3.TxnResponse
	var err error
	switch {
	case len(changes) == 0:
		res, err = repeat(ctx, s, func(ctx context.Context) (*clientv3.TxnResponse, error) { return s.readFresh(ctx, txn) })
	case batchable(read, changes):
		res, err = s.commitIn(ctx, &s.puts, string(read.KeyBytes()), txn)
	default:
		res, err = s.commit(ctx, txn)
	}
	if err != nil {
		return answer{}, s.explain(ctx, right, err)
	}
	s.accepted(right)
	found := res.Responses[len(res.Responses)-2:]
	a := answer{RangeResponse: found[0].GetResponseRange(), succeeded: res.Succeeded, revision: res.Header.GetRevision(), term: res.Header.GetRaftTerm()}
	epoch := found[1].GetResponseRange().GetKvs()
	if len(epoch) == 0 {
		if epoch, err = s.createEpoch(ctx, a.revision); err != nil {
			return answer{}, s.explain(ctx, &s.locks.write, err)
		}
	}
	if a.epoch, err = strconv.ParseInt(string(epoch[0].GetValue()), 10, 64); err != nil {
		return answer{}, storekit.Permanent(fmt.Errorf("etcdstore: another program has written the key %s: %w", epochKey, err))
	}
	return a, nil
}

// createEpoch creates the epoch unless it exists, and returns its key.
//
// Token order: the token of this revision becomes the time in µs. So storage that has seen the tokens of another store,
// or of a cluster that lost its data, accepts the new ones.
func (s *Store) createEpoch(ctx context.Context, revision int64) ([]*mvccpb.KeyValue, error) {
	epoch := strconv.FormatInt(time.Now().UnixMicro()-revision*guard.TokensPerGrant, 10)
	get := clientv3.OpGet(epochKey)
	missing := []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(epochKey), "=", 0)}
	res, err := s.commit(ctx, clientv3.OpTxn(missing, []clientv3.Op{clientv3.OpPut(epochKey, epoch), get}, []clientv3.Op{get}))
	if err != nil {
		return nil, err
	}
	return res.Responses[len(res.Responses)-1].GetResponseRange().GetKvs(), nil
}

// transact sends a transaction, past the members that have no leader. It is carried out at most once.
func transact(ctx context.Context, kv clientv3.KV, txn clientv3.Op) (_ *clientv3.TxnResponse, err error) {
	defer storekit.Recover(panicked, &err)
	when, then, otherwise := txn.Txn()
	return leader.Seek(ctx, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return kv.Txn(ctx).If(when...).Then(then...).Else(otherwise...).Commit()
	})
}
