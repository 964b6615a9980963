package etcdstore_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// Each case pauses a call between its read and its write, and changes the name meanwhile.
func TestAWriteFailsIfTheNameHasChangedSinceItsRead(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	other, c := newStore(t, nodes), etcdtest.Client(t, nodes...)
	run := func(name string, test func(t *testing.T, s *etcdstore.Store)) {
		t.Run(name, func(t *testing.T) {
			test(t, etcdstore.New(quietClient(t, nodes, "", intercept(callBeforeRequest)...)))
		})
	}
	run("a reservation after the key has expired", func(t *testing.T, s *etcdstore.Store) {
		l := acquire(t, s, request(t.Name()))
		l.TTL = time.Hour
		finish := pause(t, func(ctx context.Context) {
			_, err := s.Renew(ctx, l)
			assert.ErrorIs(t, err, guard.ErrLost)
		}, "LeaseGrant", "Txn")
		expireKey(t, c)
		successor := acquire(t, other, request(t.Name()))
		finish()
		stands(t, other, successor)
	})
	run("the deletion of a reservation that was extended", func(t *testing.T, s *etcdstore.Store) {
		reserve(t, other)
		expireKey(t, c)
		stored, err := c.Get(t.Context(), prefix(t)+"rest")
		require.NoError(t, err)
		running := string(stored.Kvs[0].GetValue())
		_, err = c.Put(t.Context(), prefix(t)+"rest", strings.Replace(running, `"Until":"2`, `"Until":"1`, 1))
		require.NoError(t, err)
		finish := pause(t, func(ctx context.Context) {
			_, err := s.Acquire(ctx, request(t.Name()))
			assert.ErrorIs(t, err, guard.ErrHeld)
		}, "LeaseGrant", "LeaseGrant", "Txn", "Txn") // The owner finds that the name has a key, and joins as a waiter.
		_, err = c.Put(t.Context(), prefix(t)+"rest", running)
		require.NoError(t, err)
		finish()
	})
	run("a break after the next owner has got the same key", func(t *testing.T, s *etcdstore.Store) {
		seen := acquire(t, s, request(t.Name()))
		finish := pause(t, func(ctx context.Context) {
			assert.ErrorIs(t, s.Break(ctx, seen.Name, seen.Token), guard.ErrLost)
		}, "Txn", "Txn")
		require.NoError(t, s.Release(t.Context(), seen))
		successor := acquire(t, s, request(t.Name()))
		finish()
		stands(t, s, successor)
	})
	run("a floor after a higher one", func(t *testing.T, s *etcdstore.Store) {
		low, high := request(t.Name()), request(t.Name()+"-high")
		low.Floor = fence.Token(time.Now().Add(time.Minute).UnixMicro())
		high.Floor = fence.Token(time.Now().Add(30 * time.Minute).UnixMicro())
		finish := pause(t, func(ctx context.Context) {
			_, err := s.Acquire(ctx, low)
			assert.NoError(t, err)
		}, "LeaseGrant", "Txn", "Txn")
		l := acquire(t, other, high)
		finish()
		stands(t, other, l)
	})
}

func TestAnOwnerThatIsBeingAbandonedGetsNoGrant(t *testing.T) {
	t.Parallel()
	s, r := etcdstore.New(quietClient(t, etcdtest.Start(t, 1), "", intercept(callBeforeRequest)...)), request("x")
	finishAcquire := pause(t, func(ctx context.Context) {
		_, err := s.Acquire(ctx, r)
		assert.ErrorIs(t, err, guard.ErrLost)
	}, "LeaseGrant", "Txn")
	finishAbandonment := pauseAbandonment(t, s, r)
	finishAcquire()
	finishAbandonment()
}

func TestAKeyStaysOnTheEtcdLeaseThatItsHolderRenews(t *testing.T) {
	t.Parallel()
	s, c, kv := lossyStore(t)
	t.Run("a waiter's first move arrives after its second", func(t *testing.T) {
		holder, waiter := acquire(t, s, request(t.Name())), request(t.Name())
		enqueue(t, s, waiter)
		require.NoError(t, s.Release(t.Context(), holder))
		deliver := kv.delay(t, func() error { _, err := s.Acquire(t.Context(), waiter); return err })
		l := acquire(t, s, waiter)
		assert.False(t, deliver())
		assert.GreaterOrEqual(t, secondsLeft(t, c, leaseOfHolder(t, c)), time.Until(l.Until))
	})
	t.Run("a permit's short renewal arrives after a long one", func(t *testing.T) {
		short := acquire(t, s, permit(t, 2))
		long := short
		long.TTL = time.Hour
		kv.delay(t, func() error { _, err := s.Renew(t.Context(), long); return err }) // The next renewal then writes the key.
		kv.delay(t, func() error { _, err := s.Renew(t.Context(), short); return err })
		_, err := s.Renew(t.Context(), long)
		require.NoError(t, err)
		_, err = kv.late.Commit()
		assert.ErrorIs(t, err, rpctypes.ErrLeaseNotFound)
	})
}
