package compat_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// subject is a store on a real server that follows the virtual time of a synctest bubble. Both
// functions are called inside the bubble.
type subject struct {
	open func() fullStore
	run  func(requests func())
}

// bridge returns a function with which a bubble runs f outside. Its channels do not belong to the
// bubble, so virtual time stands still meanwhile.
func bridge(t *testing.T) func(f func()) {
	var mu sync.Mutex
	calls, done := make(chan func()), make(chan struct{})
	t.Cleanup(func() { close(calls) })
	go func() {
		for f := range calls {
			f()
			done <- struct{}{}
		}
	}()
	return func(f func()) {
		mu.Lock()
		defer mu.Unlock()
		calls <- f
		<-done
	}
}

// withServerClock is for a store whose answers depend only on the clock of its server.
func withServerClock(t *testing.T, s fullStore, set func(time.Time)) subject {
	outside := bridge(t)
	return subject{
		open: func() fullStore { return s },
		run: func(requests func()) {
			now := time.Now()
			outside(func() { set(now); requests() })
		},
	}
}

func redisSubject(t *testing.T) subject {
	node := redistest.NodesWithClock(t, 1, 0)[0]
	s, err := redisstore.New(node.Client(t, redistest.Unhurried))
	require.NoError(t, err)
	return withServerClock(t, s, node.StopClock)
}

func postgresSubject(t *testing.T) subject {
	url := startPostgres(t).address
	db := sqltest.Open(t, "pgx", url, pgstore.Schema()+`CREATE SEQUENCE clock;
		CREATE OR REPLACE FUNCTION holdfast_now() RETURNS bigint LANGUAGE sql AS $$ SELECT pg_sequence_last_value('clock') $$`)
	return withServerClock(t, sqltest.PostgresStore(t, url), func(now time.Time) {
		_, err := db.ExecContext(t.Context(), "SELECT setval('clock', $1)", now.UnixMicro())
		assert.NoError(t, err)
	})
}

// etcdSubject runs the store inside the bubble, since it reads the clock of its own process.
func etcdSubject(t *testing.T) subject {
	remote, err := clientv3.NewFromURL(startEtcd(t).address)
	require.NoError(t, err)
	t.Cleanup(func() { remote.Close() })
	e := &virtualEtcd{Client: remote, t: t, outside: bridge(t)}
	return subject{
		open: func() fullStore {
			c := clientv3.NewCtxClient(context.Background())
			c.KV, c.Lease, c.Watcher = e, e, e
			return etcdstore.New(c)
		},
		run: func(requests func()) { requests() },
	}
}

// virtualEtcd passes transactions to a real etcd, and revokes its leases when they end in virtual time.
type virtualEtcd struct {
	*clientv3.Client
	t       *testing.T
	outside func(func())
	leases  sync.Map // It maps an ID to the function that renews the lease.
}

type keepAlive func() *clientv3.LeaseKeepAliveResponse

func (e *virtualEtcd) Grant(ctx context.Context, seconds int64) (l *clientv3.LeaseGrantResponse, err error) {
	if e.outside(func() { l, err = e.Client.Grant(e.t.Context(), 3600) }); err != nil {
		return nil, err
	}
	ttl := time.Duration(max(seconds, 2)) * time.Second // By default etcd has no shorter leases.
	end := time.AfterFunc(ttl, func() { _, _ = e.Revoke(ctx, l.ID) })
	e.leases.Store(l.ID, keepAlive(func() *clientv3.LeaseKeepAliveResponse {
		end.Reset(ttl)
		return &clientv3.LeaseKeepAliveResponse{ResponseHeader: l.ResponseHeader, ID: l.ID, TTL: seconds}
	}))
	return l, nil
}

func (e *virtualEtcd) KeepAliveOnce(_ context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	if renew, ok := e.leases.Load(id); ok {
		return renew.(keepAlive)(), nil
	}
	return nil, rpctypes.ErrLeaseNotFound
}

func (e *virtualEtcd) Revoke(_ context.Context, id clientv3.LeaseID) (res *clientv3.LeaseRevokeResponse, err error) {
	if _, ok := e.leases.LoadAndDelete(id); !ok {
		return nil, rpctypes.ErrLeaseNotFound
	}
	e.outside(func() { res, err = e.Client.Revoke(e.t.Context(), id) })
	return res, err
}

// Watch reports nothing. An event would only start a waiter's turn of 1 s, and nobody waits that long in a play.
func (*virtualEtcd) Watch(ctx context.Context, _ string, _ ...clientv3.OpOption) clientv3.WatchChan {
	events := make(chan clientv3.WatchResponse)
	context.AfterFunc(ctx, func() { close(events) })
	return events
}

func (e *virtualEtcd) Txn(context.Context) clientv3.Txn {
	return bridgedTxn{e.Client.Txn(e.t.Context()), e.outside}
}

type bridgedTxn struct {
	txn     clientv3.Txn
	outside func(func())
}

func (b bridgedTxn) If(all ...clientv3.Cmp) clientv3.Txn  { b.txn = b.txn.If(all...); return b }
func (b bridgedTxn) Then(ops ...clientv3.Op) clientv3.Txn { b.txn = b.txn.Then(ops...); return b }
func (b bridgedTxn) Else(ops ...clientv3.Op) clientv3.Txn { b.txn = b.txn.Else(ops...); return b }

func (b bridgedTxn) Commit() (res *clientv3.TxnResponse, err error) {
	b.outside(func() { res, err = b.txn.Commit() })
	return res, err
}
