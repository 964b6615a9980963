package etcdstore

import (
	"context"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/runs"
)

var _ guard.JobLister = (*Store)(nil)

const (
	namesPerPage = 1000
	namesPerTxn  = 100 // By default etcd allows 128 operations in a transaction, nested ones included.
)

// ListJobs implements [guard.JobLister]. etcd cannot filter a range by content, so the names of all
// saved values are transferred. Of the values, only job records are, and whatever an older release
// has written.
func (s *Store) ListJobs(ctx context.Context, each func(name string, v guard.Saved) bool) error {
	for from := savedPrefix; ; {
		page, err := s.page(ctx, savedPrefix, from, namesPerPage, clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for keys := range slices.Chunk(page.GetKvs(), namesPerTxn) {
			from = string(keys[len(keys)-1].GetKey()) + "\x00"
			found, err := s.possibleJobs(ctx, keys, from)
			if err != nil {
				return err
			}
			for _, kv := range found {
				stored, err := parseSaved(kv)
				if v := stored.current(); err == nil && runs.IsJob(v.Value) && !each(strings.TrimPrefix(string(kv.GetKey()), savedPrefix), v) {
					return nil
				}
			}
		}
		if !page.GetMore() {
			return nil
		}
	}
}

// noJob is true of a key whose header begins with the field NoJob. All other headers begin with Token.
func noJob(key []byte) clientv3.Cmp {
	return clientv3.Compare(clientv3.Value(string(key)), "<", `{"Token"`)
}

// possibleJobs reads those of keys that are not marked as NoJob. The keys are in order and below end.
func (s *Store) possibleJobs(ctx context.Context, keys []*mvccpb.KeyValue, end string) (found []*mvccpb.KeyValue, err error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	// One comparison rules out most ranges. Nested transactions repeat each name twice, and etcd
	// writes them to its log even if they only read.
	first := keys[0].GetKey()
	a, err := s.runTxn(ctx, []clientv3.Cmp{noJob(first).WithRange(end)}, clientv3.OpGet(string(first), clientv3.WithCountOnly()))
	if err != nil || a.succeeded {
		return nil, err
	}
	reads := make([]clientv3.Op, len(keys))
	for i, kv := range keys {
		reads[i] = clientv3.OpTxn([]clientv3.Cmp{noJob(kv.GetKey())}, nil, []clientv3.Op{clientv3.OpGet(string(kv.GetKey()))})
	}
	res, err := repeat(ctx, s, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return transact(ctx, s.client, clientv3.OpTxn(nil, reads, nil))
	})
	if err != nil {
		return nil, s.explain(ctx, &s.values.read, err)
	}
	for _, nested := range res.Responses {
		for _, read := range nested.GetResponseTxn().GetResponses() {
			found = append(found, read.GetResponseRange().GetKvs()...)
		}
	}
	return found, nil
}
