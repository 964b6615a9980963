package etcdstore

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/namespace"

	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

func TestBatches(t *testing.T) {
	t.Parallel()
	kv := namespace.NewKV(etcdtest.Client(t, etcdtest.Start(t, 1)...).KV, "tenant/")
	take := func(name, owner string, opts ...clientv3.OpOption) clientv3.Op {
		look := clientv3.OpGet(prefixOf(name), clientv3.WithPrefix())
		return clientv3.OpTxn([]clientv3.Cmp{isFree(name)}, []clientv3.Op{clientv3.OpPut(prefixOf(name)+owner, "", opts...), look}, []clientv3.Op{look})
	}
	// together sends one batch once each call has joined it or has returned.
	together := func(calls ...func(*batcher)) {
		w, returned := &batcher{open: &batch{due: make(chan struct{}), done: make(chan struct{})}}, make(chan struct{}, len(calls))
		b := w.open
		var all sync.WaitGroup
		w.inFlight = maxUnbatched
		for _, call := range calls {
			all.Go(func() { call(w); returned <- struct{}{} })
		}
		require.Eventually(t, func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return len(b.txns)+len(returned) == len(calls)
		}, time.Minute, time.Millisecond)
		w.send(context.Background(), kv, b)
		all.Wait()
	}

	t.Run("names share a revision, and each gets one holder", func(t *testing.T) {
		var calls []func(*batcher)
		granted := make(chan int64, 4)
		for i, name := range []string{"a", "b", "c", "c"} {
			calls = append(calls, func(w *batcher) {
				res, err := w.commit(t.Context(), kv, name, take(name, fmt.Sprint(i)))
				if assert.NoError(t, err) && res.Succeeded {
					granted <- res.Header.GetRevision()
					assert.Equal(t, prefixOf(name)+fmt.Sprint(i), string(res.Responses[1].GetResponseRange().GetKvs()[0].GetKey()))
				}
			})
		}
		together(calls...)
		require.Len(t, granted, 3)
		alone := <-granted
		assert.Equal(t, []int64{alone + 1, alone + 1}, []int64{<-granted, <-granted})
	})
	t.Run("a rejected write fails alone", func(t *testing.T) {
		together(func(w *batcher) {
			_, err := w.commit(t.Context(), kv, "d", take("d", "1", clientv3.WithLease(42)))
			assert.ErrorIs(t, err, rpctypes.ErrLeaseNotFound)
		}, func(w *batcher) {
			res, err := w.commit(t.Context(), kv, "e", take("e", "1"))
			assert.True(t, err == nil && res.Succeeded, err)
		})
	})
}

type panickingKV struct{ clientv3.KV }

func (panickingKV) Txn(context.Context) clientv3.Txn { panic("a faulty interceptor") }

func TestAPanicOfTheClientFailsOnlyItsBatch(t *testing.T) {
	t.Parallel()
	w := &batcher{inFlight: maxUnbatched}
	_, err := w.commit(t.Context(), panickingKV{}, "a", clientv3.OpTxn(nil, nil, nil))
	require.ErrorContains(t, err, "a faulty interceptor")
}
