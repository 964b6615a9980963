package etcdstore

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// refusingKV answers each transaction with err, or with an epoch if err is nil.
type refusingKV struct {
	etcdserverpb.KVClient
	err error
}

func (kv *refusingKV) Txn(context.Context, *etcdserverpb.TxnRequest, ...grpc.CallOption) (*etcdserverpb.TxnResponse, error) {
	found := &etcdserverpb.ResponseOp{Response: &etcdserverpb.ResponseOp_ResponseRange{
		ResponseRange: &etcdserverpb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Value: []byte("1")}}},
	}}
	return &etcdserverpb.TxnResponse{Responses: []*etcdserverpb.ResponseOp{found, found}}, kv.err
}

// newAsker returns a function that reads or writes a key while etcd answers with refusal, and reports
// whether the store's error is final.
func newAsker(t *testing.T) func(key string, write bool, refusal error) (final bool) {
	kv, client := new(refusingKV), clientv3.NewCtxClient(t.Context())
	client.KV = clientv3.NewKVFromKVClient(kv, nil)
	s := New(client)
	return func(key string, write bool, refusal error) bool {
		t.Helper()
		var changes []clientv3.Op
		if kv.err = refusal; write {
			changes = append(changes, clientv3.OpPut(key, ""))
		}
		_, err := s.runTxn(t.Context(), nil, clientv3.OpGet(key), changes...)
		if refusal == nil {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, guard.ErrUnavailable)
		}
		return retry.IsPermanent(err)
	}
}

func TestARefusalIsFinalAtOnceOrAfterTwoMinutes(t *testing.T) {
	for _, refusal := range []error{
		rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCPermissionDenied, errors.New("unknown service etcdserverpb.KV"),
	} {
		synctest.Test(t, func(t *testing.T) {
			ask, key := newAsker(t), prefixOf("x")
			assert.True(t, ask(key, false, refusal), "%v", refusal)
			for range 2 {
				ask(key, false, nil)
				for _, pause := range []time.Duration{40 * time.Second, 40 * time.Second, 40*time.Second - 1} {
					assert.False(t, ask(key, false, refusal), "%v", refusal)
					time.Sleep(pause)
				}
				assert.False(t, ask(key, false, refusal), "%v", refusal)
				time.Sleep(time.Nanosecond)
				assert.True(t, ask(key, false, refusal), "%v", refusal)
			}
		})
	}
}

func TestEachRightIsJudgedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ask, lock, value, denied := newAsker(t), prefixOf("x"), savedPrefix+"x", rpctypes.ErrGRPCPermissionDenied
		ask(lock, false, nil)
		assert.True(t, ask(lock, true, denied), "it has never written")
		assert.False(t, ask(lock, true, rpctypes.ErrGRPCAuthFailed), "the login has worked")
		ask(lock, true, nil)
		assert.True(t, ask(value, true, denied), "it has never saved")
		assert.True(t, ask(lock, true, rpctypes.ErrGRPCRequestTooLarge))
		for range 4 {
			assert.False(t, ask(lock, true, denied))
			time.Sleep(30 * time.Second)
			ask(lock, false, nil)
		}
		assert.True(t, ask(lock, true, denied), "reads must not hide it")
	})
}
