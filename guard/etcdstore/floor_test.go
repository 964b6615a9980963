package etcdstore_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// raiseTokens is the step that the package comment gives for a move from another store.
func raiseTokens(ctx context.Context, store *etcdstore.Store) error {
	lease, err := store.Acquire(ctx, guard.Request{
		Name: "raise-tokens", Owner: rand.Text()[:22], TTL: time.Minute,
		Floor: fence.Token(time.Now().Add(time.Minute).UnixMicro()), // The minute covers clock skew.
	})
	if err != nil {
		return err
	}
	return store.Release(ctx, lease)
}

func acquire(t *testing.T, s *etcdstore.Store, r guard.Request) guard.Lease {
	t.Helper()
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	return l
}

// beforeGrant calls a function between a new Store's first read and its first write.
type beforeGrant struct {
	clientv3.Lease
	call func()
}

func (b beforeGrant) Grant(ctx context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error) {
	b.call()
	return b.Lease.Grant(ctx, ttl)
}

func overtaken(t *testing.T, nodes []*etcdtest.Node, by func()) *etcdstore.Store {
	t.Helper()
	c := etcdtest.Client(t, nodes...)
	c.Lease = beforeGrant{c.Lease, sync.OnceFunc(by)}
	return etcdstore.New(c)
}

func TestFloor(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	s, c := newStore(t, nodes), etcdtest.Client(t, nodes...)
	lag := func(t *testing.T, d time.Duration) {
		t.Helper()
		_, err := c.Put(t.Context(), "holdfast/epoch", fmt.Sprint(time.Now().Add(-d).UnixMicro()))
		require.NoError(t, err)
	}
	t.Run("one refusal by a fence cures all names", func(t *testing.T) {
		lag(t, 10*time.Minute)
		before, err := guard.New(memstore.New())
		require.NoError(t, err)
		var a, b fence.Gate
		require.NoError(t, guard.Do(t.Context(), before.Name("a"), a.Raise))
		require.NoError(t, guard.Do(t.Context(), before.Name("b"), b.Raise))
		after := newGuard(t, nodes)
		require.ErrorIs(t, guard.Do(t.Context(), after.Name("a"), a.Raise), fence.ErrStale)
		require.NoError(t, guard.Do(t.Context(), after.Name("a"), a.Raise))
		require.NoError(t, guard.Do(t.Context(), after.Name("b"), b.Raise))
	})
	t.Run("a holder keeps its token and the next one is ahead of the clock", func(t *testing.T) {
		lag(t, 1000*time.Hour)
		l, now := reserve(t, s), time.Now()
		plain := acquire(t, s, request("plain"))
		require.NoError(t, raiseTokens(t.Context(), s))
		assert.Equal(t, l.Token, acquire(t, s, l.Request).Token)
		stands(t, s, l)
		stands(t, s, plain)
		assert.Greater(t, refusal(t, s).Token, fence.Token(now.UnixMicro()))
	})
	t.Run("a request that began before the raise gets a higher token", func(t *testing.T) {
		lag(t, time.Hour)
		r := request(t.Name())
		r.Floor = fence.Token(time.Now().UnixMicro())
		slow := overtaken(t, nodes, func() { require.NoError(t, s.Release(t.Context(), acquire(t, s, r))) })
		assert.Greater(t, acquire(t, slow, request(t.Name())).Token, r.Floor)
	})
	t.Run("more than an hour ahead is invalid", func(t *testing.T) {
		r := request(t.Name())
		r.Floor = fence.Token(time.Now().Add(2 * time.Hour).UnixMicro())
		_, err := s.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrInvalid)
	})
}
