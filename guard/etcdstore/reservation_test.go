package etcdstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// reserve acquires the name of the test and extends its lease to an hour.
func reserve(t *testing.T, s *etcdstore.Store) guard.Lease {
	t.Helper()
	l, err := s.Acquire(t.Context(), request(t.Name()))
	require.NoError(t, err)
	l.TTL = time.Hour
	l, err = s.Renew(t.Context(), l)
	require.NoError(t, err)
	return l
}

func prefix(t *testing.T) string { return "holdfast/{" + t.Name() + "}/" }

// expireKey ends the etcd lease of the holder's key, as a long outage does.
func expireKey(t *testing.T, c *clientv3.Client) {
	t.Helper()
	_, err := c.Revoke(t.Context(), leaseOfHolder(t, c))
	require.NoError(t, err)
}

func refusal(t *testing.T, s *etcdstore.Store) guard.State {
	t.Helper()
	var held *guard.HeldError
	_, err := s.Acquire(t.Context(), request(t.Name()))
	require.ErrorAs(t, err, &held)
	return held.State
}

func save(t *testing.T, s *etcdstore.Store, l guard.Lease, count int64, keep time.Duration) error {
	_, err := s.Save(t.Context(), l, guard.Saved{Value: fmt.Sprint(count), Version: guard.Version{Token: l.Token, Count: count}, Keep: keep})
	return err
}

// lossyKV fails the next write without sending it, and keeps it for a late delivery.
type lossyKV struct {
	clientv3.KV
	armed bool
	late  clientv3.Txn
}

func (kv *lossyKV) Txn(ctx context.Context) clientv3.Txn {
	return &lossyTxn{Txn: kv.KV.Txn(context.WithoutCancel(ctx)), kv: kv}
}

type lossyTxn struct {
	clientv3.Txn
	kv     *lossyKV
	writes bool
}

func (x *lossyTxn) If(when ...clientv3.Cmp) clientv3.Txn { x.Txn.If(when...); return x }
func (x *lossyTxn) Else(ops ...clientv3.Op) clientv3.Txn { x.Txn.Else(ops...); return x }

func (x *lossyTxn) Then(ops ...clientv3.Op) clientv3.Txn {
	x.Txn.Then(ops...)
	x.writes = ops[0].IsPut()
	return x
}

func (x *lossyTxn) Commit() (*clientv3.TxnResponse, error) {
	if x.kv.armed && x.writes {
		x.kv.armed, x.kv.late = false, x.Txn
		return nil, context.DeadlineExceeded
	}
	return x.Txn.Commit()
}

// delay holds back the write of call. The returned function delivers it and reports whether it took effect.
func (kv *lossyKV) delay(t *testing.T, call func() error) func() bool {
	t.Helper()
	kv.armed = true
	require.ErrorIs(t, call(), guard.ErrUnavailable)
	late := kv.late
	return func() bool {
		res, err := late.Commit()
		require.NoError(t, err)
		return res.Succeeded
	}
}

func lossyStore(t *testing.T) (*etcdstore.Store, *clientv3.Client, *lossyKV) {
	t.Helper()
	c := etcdtest.Client(t, etcdtest.Start(t, 1)...)
	kv := &lossyKV{KV: c.KV}
	c.KV = kv
	return etcdstore.New(c), c, kv
}

func TestAReservationOutlivesTheOwnersKey(t *testing.T) {
	t.Parallel()
	s, c, _ := lossyStore(t)
	for name, end := range map[string]func(*testing.T, guard.Lease) error{
		"release": func(t *testing.T, l guard.Lease) error { return s.Release(t.Context(), l) },
		"abandon": func(t *testing.T, l guard.Lease) error {
			return s.Release(t.Context(), guard.Lease{Request: l.Request})
		},
		"break": func(t *testing.T, l guard.Lease) error { return s.Break(t.Context(), l.Name, l.Token) },
		"cool-down": func(t *testing.T, l guard.Lease) error {
			l.Rest = time.Hour
			require.NoError(t, s.Release(t.Context(), l))
			assert.True(t, refusal(t, s).Rests)
			return s.Break(t.Context(), l.Name, l.Token)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := reserve(t, s)
			expireKey(t, c)
			again, err := s.Acquire(t.Context(), l.Request)
			require.NoError(t, err)
			assert.Equal(t, l.Token, again.Token)
			l.TTL = 2 * time.Hour
			l, err = s.Renew(t.Context(), l)
			require.NoError(t, err)
			require.NoError(t, save(t, s, l, 1, time.Hour))
			held := refusal(t, s)
			assert.Equal(t, []any{l.Token, l.Label, false}, []any{held.Token, held.Holder, held.Rests})
			assert.Greater(t, held.RetryIn, time.Hour)

			require.NoError(t, end(t, l))
			next := reserve(t, s)
			_, err = s.Renew(t.Context(), l)
			require.ErrorIs(t, err, guard.ErrLost)
			require.ErrorIs(t, save(t, s, l, 2, time.Hour), guard.ErrLost)
			require.ErrorIs(t, s.Release(t.Context(), l), guard.ErrLost)
			expireKey(t, c)
			assert.Equal(t, next.Token, refusal(t, s).Token)
		})
	}
}

// A refusal reports the later of the reservation's end and the key's, also if a replica of ae8f80cb is the holder.
func TestANameIsTakenForItsReservationOrTheTTLOfItsKey(t *testing.T) {
	t.Parallel()
	s, c, _ := lossyStore(t)
	const ttl = 30 * time.Second
	entries := map[string]string{
		"today":    fmt.Sprintf(`{"TTL":%d,"Since":1}`, ttl),
		"ae8f80cb": fmt.Sprintf(`{"TTL":%d,"KeyTTL":%d,"Since":1}`, 24*time.Hour, ttl),
	}
	for writer, entry := range entries {
		for left, want := range map[time.Duration]time.Duration{time.Hour: time.Hour, ttl / 2: ttl, -time.Second: ttl} {
			t.Run(fmt.Sprint(writer, ",", left), func(t *testing.T) {
				_, err := c.Put(t.Context(), prefix(t)+"1f", entry)
				require.NoError(t, err)
				until := time.Now().Add(left).Format(time.RFC3339Nano)
				_, err = c.Put(t.Context(), prefix(t)+"rest", fmt.Sprintf(`{"Reserved":true,"Token":%d,"Until":%q}`, refusal(t, s).Token, until))
				require.NoError(t, err)
				assert.InEpsilon(t, want, refusal(t, s).RetryIn, 0.01)
			})
		}
	}
}

func TestAReservationLeavesTheOwnersKeyAlone(t *testing.T) {
	t.Parallel()
	s, c, _ := lossyStore(t)
	reserve(t, s)
	owner, err := c.Get(t.Context(), prefix(t), clientv3.WithFirstCreate()...)
	require.NoError(t, err)
	assert.Equal(t, owner.Kvs[0].GetCreateRevision(), owner.Kvs[0].GetModRevision())
	assert.Greater(t, refusal(t, s).RetryIn, 59*time.Minute)
}

func TestDelayedWritesChangeNothing(t *testing.T) {
	t.Parallel()
	s, c, kv := lossyStore(t)
	delaySave := func(t *testing.T, l guard.Lease) func() bool {
		return kv.delay(t, func() error { return save(t, s, l, 1, time.Hour) })
	}
	t.Run("after a newer value", func(t *testing.T) {
		l := reserve(t, s)
		deliver := delaySave(t, l)
		require.NoError(t, save(t, s, l, 2, time.Hour))
		assert.False(t, deliver())
	})
	t.Run("after the next owner has reused the key", func(t *testing.T) {
		l := reserve(t, s)
		deliver := delaySave(t, l)
		require.NoError(t, s.Release(t.Context(), l))
		reserve(t, s)
		assert.False(t, deliver())
	})
	t.Run("after the next owner has made a reservation", func(t *testing.T) {
		l := reserve(t, s)
		expireKey(t, c)
		deliver := delaySave(t, l)
		require.NoError(t, s.Release(t.Context(), l))
		reserve(t, s)
		assert.False(t, deliver())
	})
	t.Run("after a longer renewal", func(t *testing.T) {
		l := reserve(t, s)
		renew := func() error { l.TTL += time.Hour; _, err := s.Renew(t.Context(), l); return err }
		deliver := kv.delay(t, renew)
		require.NoError(t, renew())
		assert.False(t, deliver())
	})
	t.Run("after the reservation has run out", func(t *testing.T) {
		l := reserve(t, s)
		expireKey(t, c)
		deliver := delaySave(t, l)
		stored, err := c.Get(t.Context(), prefix(t)+"rest")
		require.NoError(t, err)
		_, err = c.Put(t.Context(), prefix(t)+"rest", strings.Replace(string(stored.Kvs[0].GetValue()), `"Until":"2`, `"Until":"1`, 1))
		require.NoError(t, err)
		_, err = s.Acquire(t.Context(), request(l.Name))
		require.NoError(t, err)
		assert.False(t, deliver())
	})
}

func TestRepeatedWritesLeakNoLeases(t *testing.T) {
	t.Parallel()
	s, c, kv := lossyStore(t)
	leases := func() []clientv3.LeaseStatus {
		all, err := c.Leases(t.Context())
		require.NoError(t, err)
		return all.Leases
	}
	l := reserve(t, s)
	end := time.Now().Add(time.Hour)
	for i := range int64(12) {
		l.TTL = time.Until(end) + time.Duration(i/2)*time.Second
		_, err := s.Renew(t.Context(), l)
		require.NoError(t, err)
		require.NoError(t, save(t, s, l, i, time.Duration(1+i/3%2)*time.Hour))
	}
	assert.Len(t, leases(), 4, "the owner's, the value's, and two of the growing reservation")
	kv.delay(t, func() error { return save(t, s, l, 20, 24*time.Hour) })
	require.NoError(t, s.Release(t.Context(), l))
	assert.Len(t, leases(), 2, "the value's, and one for the next owner")
	v, err := s.Load(t.Context(), l)
	require.NoError(t, err)
	assert.Equal(t, "11", v.Value)
}

// The owner's etcd lease soon expires by itself, whereas no sweep would find that of the reservation.
func TestAReleaseWithTimeForOneRevocationRevokesTheLongLease(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	c := etcdtest.Client(t, nodes...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	revocations := 0
	s := etcdstore.New(quietClient(t, nodes, "", intercept(func(_ context.Context, method string) error {
		if method == "LeaseRevoke" {
			revocations++
		}
		if revocations > 1 {
			cancel()
		}
		return nil
	})...))
	l := reserve(t, s)
	expireKey(t, c)
	require.NoError(t, s.Release(ctx, l))
	left, err := c.Leases(t.Context())
	require.NoError(t, err)
	assert.Empty(t, left.Leases)
}
